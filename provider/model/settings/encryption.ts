/** A key of an EncryptionConfiguration. */
export interface EncryptionKey {
    /** `<provider>:<key name>`, or `identity`. Stored values begin with it. */
    readonly name: string;
    /** The key material. Must never appear in a message. */
    readonly secret?: string;
    /** Tells apart files that have the same keys, but another KMS endpoint, for example. No part of the key's identity. */
    readonly fileHash?: string;
}

/**
 * The keys for each resource pattern (such as `secrets` or `*.apps`), in the file's order. The API server writes with
 * the first key, and reads with all.
 */
export type EncryptionKeys = ReadonlyMap<string, readonly EncryptionKey[]>;

export const IDENTITY_PROVIDER = "identity";

/** The first matching pattern wins. */
export function keysForResource(keys: EncryptionKeys, resource: string): readonly EncryptionKey[] {
    const group = resource.includes(".") ? resource.slice(resource.indexOf(".") + 1) : "";
    const matchingPatterns = [resource, `*.${group}`, "*.*"];
    for (const [pattern, patternKeys] of keys) {
        if (matchingPatterns.includes(pattern)) return patternKeys;
    }
    return [{ name: IDENTITY_PROVIDER }];
}

export function hasKey(keys: EncryptionKeys, resource: string, key: EncryptionKey): boolean {
    return keysForResource(keys, resource).some((other) => isSameKey(key, other));
}

export function listPatterns(...configurations: readonly EncryptionKeys[]): string[] {
    return [...new Set(configurations.flatMap((keys) => [...keys.keys()]))];
}

/**
 * Lists the reasons why a controller with the keys `next` could not share etcd data with a controller that has the keys
 * `current`. For each resource, `next` must include all current keys, and must write with the same first key.
 */
export function findKeyConflicts(current: EncryptionKeys, next: EncryptionKeys): string[] {
    const conflicts: string[] = [];
    for (const resource of listPatterns(current, next)) {
        const currentKeys = keysForResource(current, resource);
        const nextKeys = keysForResource(next, resource);
        const missingKeys = currentKeys.filter((key) => !hasKey(next, resource, key));
        if (missingKeys.length > 0) {
            conflicts.push(`${resource}: it lacks ${missingKeys.map(({ name }) => name).join(", ")}`);
        } else if (!isSameKey(currentKeys[0], nextKeys[0])) {
            conflicts.push(`${resource}: ${currentKeys[0]?.name} must be its first key`);
        }
    }
    return conflicts;
}

function isSameKey(key?: EncryptionKey, other?: EncryptionKey): boolean {
    return key?.name === other?.name && key?.secret === other?.secret;
}
