import { createHash } from "node:crypto";
import { utils } from "ssh2";
import { InputError } from "../../basics/errors";

/** A key that a host presented. */
export interface HostKey {
    readonly fingerprint: string;
    /** Such as `ssh-ed25519`. */
    readonly type: string;
}

/** The key that the `hostKey` input requires. */
export interface ExpectedHostKey {
    readonly fingerprint: string;
    /** Such as `ssh-ed25519`. Undefined if only a fingerprint was given, and no host has presented that key yet. */
    readonly type: string | undefined;
}

/** Host key algorithms to offer for each key type, best first. */
const ALGORITHMS: Readonly<Record<string, readonly string[]>> = {
    "ssh-ed25519": ["ssh-ed25519"],
    "ecdsa-sha2-nistp256": ["ecdsa-sha2-nistp256"],
    "ecdsa-sha2-nistp384": ["ecdsa-sha2-nistp384"],
    "ecdsa-sha2-nistp521": ["ecdsa-sha2-nistp521"],
    "ssh-rsa": ["rsa-sha2-512", "rsa-sha2-256", "ssh-rsa"],
};

export const KEY_TYPES: readonly string[] = Object.keys(ALGORITHMS);

/** The types of the keys that hosts have presented, by fingerprint. */
const presentedKeyTypes = new Map<string, string>();

/** Lets later connections that know only the fingerprint request the right key type first. */
export function rememberKeyType({ fingerprint, type }: HostKey): void {
    presentedKeyTypes.set(fingerprint, type);
}

export function expectedKeyFor(fingerprint: string): ExpectedHostKey {
    return { fingerprint, type: presentedKeyTypes.get(fingerprint) };
}

/** The key's SHA-256 fingerprint, in the format of `ssh-keygen -l`. */
export function fingerprintOf(key: Buffer): string {
    return `SHA256:${createHash("sha256").update(key).digest("base64").replace(/=+$/, "")}`;
}

/** The type is the first string of a key's wire form. */
export function keyTypeOf(key: Buffer): string {
    return key.length < 4 ? "" : key.subarray(4, 4 + key.readUInt32BE(0)).toString("latin1");
}

/**
 * Reads `hostKey`: a public key (`ssh-ed25519 AAAA…`, a line of a known_hosts file too) or a fingerprint (`SHA256:…`).
 * Throws InputError.
 */
export function parseHostKey(text: string, host: string): ExpectedHostKey {
    const trimmed = text.trim();
    if (/^SHA256:[A-Za-z0-9+/]{43}=?$/.test(trimmed)) {
        return expectedKeyFor(trimmed.replace(/=$/, ""));
    }
    const fields = trimmed.split(/\s+/);
    const typeIndex = fields.findIndex((field) => field in ALGORITHMS);
    const key = typeIndex < 0 ? undefined : utils.parseKey(`${fields[typeIndex]} ${fields[typeIndex + 1] ?? ""}`);
    if (key === undefined || key instanceof Error) {
        throw new InputError({
            stage: "reading hostKey",
            host,
            what: "the value is neither a public key (ssh-ed25519 AAAA…) nor a fingerprint (SHA256:…)",
            advice: "`ssh-keyscan <host>` prints a host's keys, `ssh-keyscan <host> | ssh-keygen -lf -` their fingerprints.",
        });
    }
    const wireFormatKey = key.getPublicSSH();
    return { fingerprint: fingerprintOf(wireFormatKey), type: keyTypeOf(wireFormatKey) };
}

/** The algorithms to offer so that the server shows a key of one of these types. */
export function algorithmsFor(types: readonly string[]): string[] {
    return types.flatMap((type) => ALGORITHMS[type] ?? []);
}
