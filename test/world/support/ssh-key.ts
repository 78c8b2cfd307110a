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

/** Builds the key file of a FIDO security key. An agent accepts the file without the device. */
export function fidoKey(): string {
    const sshString = (content: Buffer | string): Buffer => {
        const bytes = Buffer.from(content);
        const length = Buffer.alloc(4);
        length.writeUInt32BE(bytes.length);
        return Buffer.concat([length, bytes]);
    };
    const key = Buffer.concat([sshString("sk-ssh-ed25519@openssh.com"), sshString(randomBytes(32)), sshString("ssh:")]);
    const [userPresenceFlag, empty] = [Buffer.from([1]), sshString("")];
    const secret = Buffer.concat([Buffer.alloc(8), key, userPresenceFlag, sshString(randomBytes(64)), empty, empty]);
    const padding = Buffer.from(Array.from({ length: -secret.length & 7 }, (_, index) => index + 1));
    const head = [
        Buffer.from("openssh-key-v1\0"),
        sshString("none"),
        sshString("none"),
        empty,
        Buffer.from([0, 0, 0, 1]),
    ];
    const body = Buffer.concat([...head, sshString(key), sshString(Buffer.concat([secret, padding]))]).toString(
        "base64",
    );
    const lines = body.match(/.{1,70}/g) ?? [];
    return ["-----BEGIN OPENSSH PRIVATE KEY-----", ...lines, "-----END OPENSSH PRIVATE KEY-----", ""].join("\n");
}
