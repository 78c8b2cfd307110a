/** Generates SSH private keys for tests. */
import { randomBytes } from "node:crypto";
import { utils } from "ssh2";

/** Generates an Ed25519 key. It retries because about one in 150 keys from ssh2 1.17 cannot be parsed. */
export function newSshKey(passphrase?: string): string {
    const encryption = passphrase === undefined ? undefined : { passphrase, cipher: "aes256-cbc", rounds: 4 };
    for (;;) {
        const { private: key } = utils.generateKeyPairSync("ed25519", encryption);
        if (!(utils.parseKey(key, passphrase) instanceof Error)) return key;
    }
}

/** Builds the key file of a FIDO security key (OpenSSH's PROTOCOL.key). An agent accepts it without the device. */
export function fidoKey(): string {
    const publicKey = sshStrings("sk-ssh-ed25519@openssh.com", randomBytes(32), "ssh:");
    const checkNumbers = Buffer.alloc(8);
    const userPresenceFlag = Buffer.from([1]);
    const keyHandle = randomBytes(64);
    // The empty strings are a reserved field and the comment.
    const privateKey = Buffer.concat([checkNumbers, publicKey, userPresenceFlag, sshStrings(keyHandle, "", "")]);
    const padding = Buffer.from([1, 2, 3, 4, 5, 6, 7]).subarray(0, (8 - (privateKey.length % 8)) % 8);
    const noEncryption = sshStrings("none", "none", "");
    const keyCount = uint32(1);
    const header = Buffer.concat([Buffer.from("openssh-key-v1\0"), noEncryption, keyCount]);
    const content = Buffer.concat([header, sshStrings(publicKey, Buffer.concat([privateKey, padding]))]);
    const lines = content.toString("base64").match(/.{1,70}/g) ?? [];
    return ["-----BEGIN OPENSSH PRIVATE KEY-----", ...lines, "-----END OPENSSH PRIVATE KEY-----", ""].join("\n");
}

/** Encodes each value as the SSH protocol does: the length, followed by the bytes. */
function sshStrings(...values: (Buffer | string)[]): Buffer {
    return Buffer.concat(values.flatMap((value) => [uint32(Buffer.byteLength(value)), Buffer.from(value)]));
}

function uint32(value: number): Buffer {
    const bytes = Buffer.alloc(4);
    bytes.writeUInt32BE(value);
    return bytes;
}
