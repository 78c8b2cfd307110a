import { createPrivateKey, type KeyObject, sign } from "node:crypto";
import { type ParsedKey, utils } from "ssh2";
import { messageOf } from "../../basics/errors";
import { findKeyFormatProblem } from "../../basics/key-format";
import { encode } from "./wire";

/** A parsed key, or the reason why it is unusable. The reason never quotes the key. */
export type KeyParseResult = { readonly key: ParsedKey } | { readonly unusable: string };

const PUTTY_CONVERSION_ADVICE = "save it as an OpenSSH key: `puttygen key.ppk -O private-openssh -o key`";

/** Keys are cached, because ssh2 blocks the event loop for 0.3 s to decrypt one. */
const parsedKeyCache = new Map<string, KeyParseResult>();

/** Parses a private key in OpenSSH, PEM (PKCS#1, SEC 1, PKCS#8) or PuTTY version 2 format. */
export function readPrivateKey(text: string, passphrase: string | undefined): KeyParseResult {
    const cacheKey = passphrase === undefined ? text : JSON.stringify([text, passphrase]);
    return parsedKeyCache.getOrInsertComputed(cacheKey, () => parseUncached(text, passphrase));
}

function parseUncached(text: string, passphrase: string | undefined): KeyParseResult {
    const formatProblem = findKeyFormatProblem(text);
    if (formatProblem !== undefined) return { unusable: formatProblem };
    return PKCS8.test(text) ? parsePkcs8(text, passphrase) : parseWithSsh2(text, passphrase);
}

const PKCS8 = /-----BEGIN (ENCRYPTED )?PRIVATE KEY-----/;

/** ssh2 2.0 does not support PKCS#8, so the key is converted first. */
function parsePkcs8(key: string, passphrase: string | undefined): KeyParseResult {
    let keyObject: KeyObject;
    try {
        keyObject = createPrivateKey({ key: key.trim(), ...(passphrase === undefined ? {} : { passphrase }) });
    } catch {
        return { unusable: describeUnreadableKey(passphrase) };
    }
    const text = exportForSsh2(keyObject);
    if (text === undefined)
        return { unusable: `is a key of type ${keyObject.asymmetricKeyType}, which SSH does not use` };
    return parseWithSsh2(text, undefined);
}

function exportForSsh2(key: KeyObject): string | undefined {
    switch (key.asymmetricKeyType) {
        case "rsa":
            return key.export({ type: "pkcs1", format: "pem" });
        case "ec":
            return key.export({ type: "sec1", format: "pem" });
        case "ed25519":
            return encodeOpenSshEd25519(key);
        default:
            return undefined;
    }
}

/**
 * Encodes an unencrypted OpenSSH key (openssh/PROTOCOL.key). The eight zero bytes are its two check integers, which
 * must be equal.
 */
function encodeOpenSshEd25519(key: KeyObject): string {
    const { x = "", d = "" } = key.export({ format: "jwk" });
    const type = Buffer.from("ssh-ed25519");
    const publicKey = Buffer.from(x, "base64url");
    const secret = Buffer.concat([Buffer.from(d, "base64url"), publicKey]);
    const privateSection = Buffer.concat([
        Buffer.alloc(8),
        encode(type, publicKey, secret),
        encode(""), // The key's comment.
    ]);
    // The bytes 1, 2, 3, … pad the section to a multiple of eight.
    const paddingLength = (8 - (privateSection.length % 8)) % 8;
    const padding = Buffer.from(Array.from({ length: paddingLength }, (_, index) => index + 1));
    const noneField = encode("none");
    const keyCount = Buffer.from([0, 0, 0, 1]);
    const body = Buffer.concat([
        Buffer.from("openssh-key-v1\0"),
        noneField, // The cipher.
        noneField, // The key derivation function.
        encode(""), // That function's options.
        keyCount,
        encode(encode(type, publicKey)),
        encode(Buffer.concat([privateSection, padding])),
    ]);
    const lines = body.toString("base64").match(/.{1,70}/g) ?? [];
    return ["-----BEGIN OPENSSH PRIVATE KEY-----", ...lines, "-----END OPENSSH PRIVATE KEY-----", ""].join("\n");
}

/** Matches only a plausible algorithm name, because the name is quoted and a damaged key can have any bytes there. */
const UNSUPPORTED_KEY_ERROR =
    /^Unsupported (?<what>.* OpenSSH key|OpenSSH private key type): (?<name>[a-z0-9@.-]{1,40})$/;

function parseWithSsh2(text: string, passphrase: string | undefined): KeyParseResult {
    const puttyVersion = /^\s*PuTTY-User-Key-File-(\d+)/.exec(text)?.[1];
    if (puttyVersion !== undefined && puttyVersion !== "2") {
        return {
            unusable: `is a PuTTY key of version ${puttyVersion}, which is not supported; ${PUTTY_CONVERSION_ADVICE}`,
        };
    }
    const parsed = tryParseKey(text, passphrase);
    if (typeof parsed !== "string") return { key: parsed };
    if (puttyVersion !== undefined)
        return { unusable: `is a PuTTY key of an unsupported type; ${PUTTY_CONVERSION_ADVICE}` };
    const unsupported = UNSUPPORTED_KEY_ERROR.exec(parsed)?.groups;
    if (unsupported === undefined) return { unusable: describeUnreadableKey(passphrase) };
    return { unusable: `is not supported: ${unsupported["what"]} ${unsupported["name"]}` };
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
    const keyObject = createPrivateKey(key.getPrivatePEM());
    const signOverride: Pick<ParsedKey, "sign"> = {
        sign: (data, digest) => sign(digest ?? DIGESTS[key.type], Buffer.from(data), keyObject),
    };
    return Object.assign(Object.create(key) as ParsedKey, signOverride);
}

/** Returns the key or ssh2's error message, which names key types but contains no key material. */
function tryParseKey(text: string, passphrase: string | undefined): ParsedKey | string {
    try {
        const parsed = utils.parseKey(text, passphrase);
        if (parsed instanceof Error) return parsed.message;
        return parsed.isPrivateKey() ? withCachedSigningKey(parsed) : "no private key";
    } catch (error) {
        return messageOf(error);
    }
}

function describeUnreadableKey(passphrase: string | undefined): string {
    return passphrase === undefined
        ? "cannot be read: it is damaged or incomplete"
        : "cannot be read: the passphrase is wrong or the key is damaged";
}
