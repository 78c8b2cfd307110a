import { randomBytes } from "node:crypto";
import { utils } from "ssh2";

/** A fresh private key. ssh2 1.17 makes one in 150 that nobody can read, itself included. */
export function newSshKey(passphrase?: string): string {
    const encryption = passphrase === undefined ? undefined : { passphrase, cipher: "aes256-cbc", rounds: 4 };
    for (;;) {
        const { private: key } = utils.generateKeyPairSync("ed25519", encryption);
        if (!(utils.parseKey(key, passphrase) instanceof Error)) return key;
    }
}

/** What a FIDO device's key looks like in its file; the device itself is not needed to add it to an agent. */
export function fidoKey(): string {
    const text = (content: Buffer | string): Buffer => {
        const bytes = Buffer.from(content);
        const length = Buffer.alloc(4);
        length.writeUInt32BE(bytes.length);
        return Buffer.concat([length, bytes]);
    };
    const key = Buffer.concat([text("sk-ssh-ed25519@openssh.com"), text(randomBytes(32)), text("ssh:")]);
    const [isTouched, none] = [Buffer.from([1]), text("")];
    const secret = Buffer.concat([Buffer.alloc(8), key, isTouched, text(randomBytes(64)), none, none]);
    const padding = Buffer.from(Array.from({ length: -secret.length & 7 }, (_, index) => index + 1));
    const head = [Buffer.from("openssh-key-v1\0"), text("none"), text("none"), none, Buffer.from([0, 0, 0, 1])];
    const body = Buffer.concat([...head, text(key), text(Buffer.concat([secret, padding]))]).toString("base64");
    const lines = body.match(/.{1,70}/g) ?? [];
    return ["-----BEGIN OPENSSH PRIVATE KEY-----", ...lines, "-----END OPENSSH PRIVATE KEY-----", ""].join("\n");
}
