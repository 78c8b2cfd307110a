/** A key of an EncryptionConfiguration. */
export interface EncryptionKey {
    /** `<provider>:<key name>`, or `identity`. Stored values begin with it. */
    readonly name: string;
    /** The key material. Must never appear in a message. */
    readonly secret?: string;
}

/** By resource pattern, in the file's order. The API server writes with the first key, and reads with all. */
export type EncryptionKeys = ReadonlyMap<string, readonly EncryptionKey[]>;

export const IDENTITY = "identity";

/** The first matching pattern wins. */
export function keysFor(keys: EncryptionKeys, resource: string): readonly EncryptionKey[] {
    const group = resource.includes(".") ? resource.slice(resource.indexOf(".") + 1) : "";
    const [, found] = [...keys].find(([pattern]) => [resource, `*.${group}`, "*.*"].includes(pattern)) ?? [];
    return found ?? [{ name: IDENTITY }];
}

/**
 * Lists the reasons why a controller with the keys `next` could not share etcd data with a controller that has the keys
 * `current`. For each resource, `next` must include all current keys, and must write with the same first key.
 */
export function keyConflicts(current: EncryptionKeys, next: EncryptionKeys): string[] {
    const isSame = (one?: EncryptionKey, other?: EncryptionKey): boolean =>
        one?.name === other?.name && one?.secret === other?.secret;
    return [...new Set([...current.keys(), ...next.keys()])].flatMap((resource) => {
        const [before, after] = [keysFor(current, resource), keysFor(next, resource)];
        const lost = before.filter((key) => !after.some((other) => isSame(key, other)));
        if (lost.length > 0) return [`${resource}: it lacks ${lost.map(({ name }) => name).join(", ")}`];
        return isSame(before[0], after[0]) ? [] : [`${resource}: ${before[0]?.name} must be its first key`];
    });
}
