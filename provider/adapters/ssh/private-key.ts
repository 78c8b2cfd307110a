import { createPrivateKey, type KeyObject, sign } from "node:crypto";
import { type ParsedKey, utils } from "ssh2";
import { messageOf } from "../../basics/errors";
import { misspelling } from "../../basics/key-spelling";

/** A parsed key, or the reason why it is unusable. The reason never quotes the key. */
export type ReadKey = { readonly key: ParsedKey } | { readonly unusable: string };

const CONVERT = "save it as an OpenSSH key: `puttygen key.ppk -O private-openssh -o key`";

/** Keys are cached, because ssh2 blocks the event loop for 0.3 s to decrypt one. */
const opened = new Map<string, ReadKey>();

/** Parses a private key in OpenSSH, PEM (PKCS#1, SEC 1, PKCS#8) or PuTTY version 2 format. */
export function readPrivateKey(text: string, passphrase: string | undefined): ReadKey {
    const name = passphrase === undefined ? text : JSON.stringify([text, passphrase]);
    const known = opened.get(name) ?? open(text, passphrase);
    opened.set(name, known);
    return known;
}

function open(text: string, passphrase: string | undefined): ReadKey {
    const misspelled = misspelling(text);
    if (misspelled !== undefined) return { unusable: misspelled };
    return PKCS8.test(text) ? openPkcs8(text, passphrase) : openBySsh2(text, passphrase);
}

const PKCS8 = /-----BEGIN (ENCRYPTED )?PRIVATE KEY-----/;

/** ssh2 1.17 does not support PKCS#8, so the key is converted first. */
function openPkcs8(key: string, passphrase: string | undefined): ReadKey {
    let read: KeyObject;
    try {
        read = createPrivateKey({ key: key.trim(), ...(passphrase === undefined ? {} : { passphrase }) });
    } catch {
        return { unusable: damaged(passphrase) };
    }
    const text = rewritten(read);
    if (text === undefined) return { unusable: `is a key of type ${read.asymmetricKeyType}, which SSH does not use` };
    return openBySsh2(text, undefined);
}

function rewritten(key: KeyObject): string | undefined {
    switch (key.asymmetricKeyType) {
        case "rsa":
            return key.export({ type: "pkcs1", format: "pem" }).toString();
        case "ec":
            return key.export({ type: "sec1", format: "pem" }).toString();
        case "ed25519":
            return opensshEd25519(key);
        default:
            return undefined;
    }
}

/**
 * Encodes an unencrypted OpenSSH key (openssh/PROTOCOL.key). The eight zero bytes are its two check integers, which
 * must be equal.
 */
function opensshEd25519(key: KeyObject): string {
    const { x = "", d = "" } = key.export({ format: "jwk" });
    const type = Buffer.from("ssh-ed25519");
    const publicKey = Buffer.from(x, "base64url");
    const secret = Buffer.concat([Buffer.from(d, "base64url"), publicKey]);
    const opened = Buffer.concat([Buffer.alloc(8), field(type), field(publicKey), field(secret), field()]);
    const padding = Buffer.from(Array.from({ length: (8 - (opened.length % 8)) % 8 }, (_, index) => index + 1));
    const none = field(Buffer.from("none"));
    const one = Buffer.from([0, 0, 0, 1]);
    const body = Buffer.concat([
        Buffer.from("openssh-key-v1\0"),
        ...[none, none, field(), one],
        field(Buffer.concat([field(type), field(publicKey)])),
        field(Buffer.concat([opened, padding])),
    ]);
    const lines = body.toString("base64").match(/.{1,70}/g) ?? [];
    return ["-----BEGIN OPENSSH PRIVATE KEY-----", ...lines, "-----END OPENSSH PRIVATE KEY-----", ""].join("\n");
}

/** Encodes a string in SSH's wire format: a four-byte length, then the content. */
function field(content: Buffer = Buffer.alloc(0)): Buffer {
    const length = Buffer.alloc(4);
    length.writeUInt32BE(content.length);
    return Buffer.concat([length, content]);
}

function openBySsh2(text: string, passphrase: string | undefined): ReadKey {
    const putty = /^\s*PuTTY-User-Key-File-(\d+)/.exec(text)?.[1];
    if (putty !== undefined && putty !== "2") {
        return { unusable: `is a PuTTY key of version ${putty}, which is not supported; ${CONVERT}` };
    }
    const parsed = parse(text, passphrase);
    if (typeof parsed !== "string") return { key: parsed };
    if (putty !== undefined) return { unusable: `is a PuTTY key of an unsupported type; ${CONVERT}` };
    // Quote only a plausible algorithm name, because a damaged key can have arbitrary bytes there.
    const what = /^Unsupported (?<what>.* OpenSSH key|OpenSSH private key type): (?<name>[a-z0-9@.-]{1,40})$/.exec(
        parsed,
    )?.groups;
    return {
        unusable: what === undefined ? damaged(passphrase) : `is not supported: ${what["what"]} ${what["name"]}`,
    };
}

/** The digest to use if ssh2 passes none (`SYM_HASH_ALGO` in its keyParser.js, 1.17). */
const DIGESTS: Readonly<Record<string, string | null>> = {
    "ssh-ed25519": null,
    "ssh-rsa": "sha1",
    "ssh-dss": "sha1",
    "ecdsa-sha2-nistp256": "sha256",
    "ecdsa-sha2-nistp384": "sha384",
    "ecdsa-sha2-nistp521": "sha512",
};

/** Caches the key object. ssh2 parses the PEM for every signature, which takes up to ten times as long as signing. */
function withCachedSigningKey(key: ParsedKey): ParsedKey {
    const read = createPrivateKey(key.getPrivatePEM());
    const own: Pick<ParsedKey, "sign"> = {
        sign: (data, digest) => sign(digest ?? DIGESTS[key.type], Buffer.from(data), read),
    };
    return Object.assign(Object.create(key) as ParsedKey, own);
}

/** Returns the key or ssh2's error message, which names key types but contains no key material. */
function parse(text: string, passphrase: string | undefined): ParsedKey | string {
    try {
        const parsed = utils.parseKey(text, passphrase);
        if (parsed instanceof Error) return parsed.message;
        return parsed.isPrivateKey() ? withCachedSigningKey(parsed) : "no private key";
    } catch (error) {
        return messageOf(error);
    }
}

function damaged(passphrase: string | undefined): string {
    return passphrase === undefined
        ? "cannot be read: it is damaged or incomplete"
        : "cannot be read: the passphrase is wrong or the key is damaged";
}
