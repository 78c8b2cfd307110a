import { findKeyFormatProblem } from "../basics/key-format";
import { ANY_HOST_KEY } from "../model/inputs";

/**
 * Validators for SSH keys. Each returns an error message, or undefined if the key is valid. No message quotes the key.
 */

const PEM_BLOCK = /-----BEGIN ([A-Z0-9 ]*)-----([\s\S]*?)-----END \1-----/;
const PUBLIC_KEY = /^(ssh-|ecdsa-sha2-|sk-)/;

export function validatePrivateKey(value: string): string | undefined {
    const text = value.trim();
    if (text.startsWith("PuTTY-User-Key-File-")) return undefined;
    const formatProblem = findKeyFormatProblem(text);
    if (formatProblem !== undefined) return formatProblem;
    if (PEM_BLOCK.exec(text)?.[1]?.endsWith("PRIVATE KEY") === true) return undefined;
    return `is not a private key: ${describeInvalidKey(text)}`;
}

function describeInvalidKey(text: string): string {
    if (text === "") return "it is empty";
    if (PUBLIC_KEY.test(text) || /BEGIN [A-Z0-9 ]*PUBLIC KEY/.test(text)) {
        return "it is a public key; the private one is in the file without .pub";
    }
    if (/^(~|\.{0,2}\/|[A-Za-z]:\\)\S*$/.test(text)) {
        return 'it looks like a path; give the content, e.g. fs.readFileSync(path, "utf8")';
    }
    if (/-----BEGIN [A-Z0-9 ]*PRIVATE KEY-----/.test(text)) return "it is truncated";
    return "it has no line -----BEGIN … PRIVATE KEY-----";
}

/** Whether the key's header shows that it requires a passphrase. */
export function isEncrypted(key: string): boolean {
    if (/^\s*PuTTY-User-Key-File-2:/.test(key)) return !/^Encryption: none\r?$/m.test(key);
    const [, label = "", body = ""] = PEM_BLOCK.exec(key.trim()) ?? [];
    if (label === "ENCRYPTED PRIVATE KEY" || /^\s*Proc-Type: 4,ENCRYPTED/.test(body)) return true;
    return label === "OPENSSH PRIVATE KEY" && readOpenSshCipher(body) !== "none";
}

/** An OpenSSH private key starts with `openssh-key-v1\0`, then a 4-byte length and the name of its cipher. */
function readOpenSshCipher(body: string): string {
    const bytes = Buffer.from(body.slice(0, 100), "base64");
    const start = "openssh-key-v1\0".length;
    if (bytes.length < start + 4) return "none";
    return bytes.subarray(start + 4, start + 4 + bytes.readUInt32BE(start)).toString("latin1");
}

export function validateHostKey(value: string): string | undefined {
    const text = value.trim();
    if (text === ANY_HOST_KEY) return undefined;
    if (/^SHA256:[A-Za-z0-9+/]{43}=?$/.test(text)) return undefined;
    const [type = "", body = ""] = text.split(/\s+/);
    if (PUBLIC_KEY.test(type)) return isKeyOfType(body, type) ? undefined : "is a damaged public key";
    if (/-----BEGIN/.test(text)) return "must be a public key of the host, not a private one or a PEM file";
    if (PUBLIC_KEY.test(body)) return "has a host name in front, as in known_hosts; leave it out";
    return "must be a public key of the host (ssh-ed25519 AAAA…), its fingerprint (SHA256:…) or any";
}

/** The base64 body of a public key starts with a 4-byte length and the key's type, such as `ssh-ed25519`. */
function isKeyOfType(body: string, type: string): boolean {
    const bytes = Buffer.from(body, "base64");
    return bytes.length > 4 && bytes.subarray(4, 4 + bytes.readUInt32BE(0)).toString("latin1") === type;
}
