/** Decides whether a controller's new encryption keys keep every stored value readable (safety.md 39). */
import { formatMessage } from "../../basics/message";
import { isDeepStrictEqual } from "node:util";
import { formatCount, shortList } from "../../basics/text";
import { acceptDegradedAdvice } from "../../model/waivers";
import {
    type EncryptionKey,
    type EncryptionKeys,
    hasKey,
    IDENTITY_PROVIDER,
    keysForResource,
    listPatterns,
} from "../../model/settings/encryption";
import type { KeyChange, KeyUse, LoadedKeysRecord, ServerKeys } from "../../model/settings/key-change";

/** Seconds. With automatic reload, the API server checks its file once a minute. */
const RELOAD_SECONDS = 120;

/** Times are seconds since 1970 on the host's clock. */
export interface RunningServer {
    readonly onDisk: EncryptionKeys;
    readonly modifiedAt: number;
    readonly startedAt: number;
    readonly now: number;
    readonly reloadsAutomatically: boolean;
    readonly record: LoadedKeysRecord | undefined;
}

/** The file shows what the server uses only if the server has read it since its last change. */
export function findLoadedKeys(server: RunningServer): ServerKeys["loaded"] {
    const { onDisk, modifiedAt, startedAt, now, reloadsAutomatically, record } = server;
    if (modifiedAt <= startedAt || (reloadsAutomatically && now - modifiedAt > RELOAD_SECONDS)) return [onDisk];
    if (record?.startedAt !== startedAt) return undefined;
    return [...record.candidates.map((entries) => new Map(entries)), ...(reloadsAutomatically ? [onDisk] : [])];
}

export interface DroppedKey {
    readonly resource: string;
    readonly key: string;
    /** The new file has a key of this name, with another secret. */
    readonly hasOtherSecret: boolean;
    /** Such as `3 stored values`. */
    readonly usedBy: readonly string[];
}

/** Lists the keys that `next` lacks although they are, or may be, in use. `servers` are all controllers. */
export function listDroppedKeys(
    next: EncryptionKeys,
    servers: readonly ServerKeys[],
    uses: readonly KeyUse[],
): DroppedKey[] {
    const stored = uses
        .filter((use) => becomesUnreadable(use, next, servers))
        .map(({ resource, key, count }) => ({ resource, key, why: formatCount(count, "stored value") }));
    const written = listPatterns(...listKnownKeys(next, servers)).flatMap((resource) =>
        servers.flatMap((server) =>
            listWriteKeys(server, resource)
                .filter((key) => !hasKey(next, resource, key))
                .map(({ name }) => ({ resource, key: name, why: describeWriter(server) })),
        ),
    );
    const dropped = new Map<string, DroppedKey>();
    for (const { resource, key, why } of [...stored, ...written]) {
        const id = `${resource} ${key}`;
        const hasOtherSecret = keysForResource(next, resource).some(({ name }) => name === key);
        const usedBy = [...new Set(dropped.get(id)?.usedBy).add(why)];
        dropped.set(id, { resource, key, hasOtherSecret, usedBy });
    }
    return [...dropped.values()];
}

export function describeDroppedKey({ resource, key, hasOtherSecret, usedBy }: DroppedKey): string {
    return `${resource}: ${key} ${hasOtherSecret ? "gets another secret" : "is dropped"}, but is used by ${usedBy.join(", ")}`;
}

export function listKnownKeys(next: EncryptionKeys, servers: readonly ServerKeys[]): EncryptionKeys[] {
    return [next, ...servers.flatMap(({ onDisk, loaded = [] }) => [onDisk, ...loaded])];
}

/** Whether the server is known to run with exactly these keys. */
export function hasLoaded({ loaded }: ServerKeys, keys: EncryptionKeys): boolean {
    return loaded !== undefined && loaded.every((candidate) => isDeepStrictEqual([...candidate], [...keys]));
}

/** A value names its key, but not the secret. So `next` needs each secret of that name that a server may have loaded. */
function becomesUnreadable({ resource, key }: KeyUse, next: EncryptionKeys, servers: readonly ServerKeys[]): boolean {
    const named = (keys: EncryptionKeys): EncryptionKey[] =>
        keysForResource(keys, resource).filter(({ name }) => name === key);
    const candidates = servers.flatMap(({ loaded, onDisk }) => loaded ?? [onDisk]).flatMap(named);
    if (named(next).length > 0) return candidates.some((candidate) => !hasKey(next, resource, candidate));
    // A value whose key was lost earlier must not block every later edit.
    return candidates.length > 0 || servers.some(({ loaded, onDisk }) => !loaded || named(onDisk).length > 0);
}

function listWriteKeys({ loaded, onDisk }: ServerKeys, resource: string): readonly EncryptionKey[] {
    return loaded?.flatMap((keys) => keysForResource(keys, resource).slice(0, 1)) ?? keysForResource(onDisk, resource);
}

function describeWriter({ name, loaded }: ServerKeys): string {
    return loaded === undefined ? `${name}, unless it has loaded other keys (unknown)` : `${name} for its writes`;
}

/** `uninspected` names the controllers whose hosts could not be reached. */
export function adviseOnDroppedKeys(dropped: readonly DroppedKey[], uninspected: readonly string[]): string {
    const waiver =
        uninspected.length === 0
            ? ""
            : `\n${acceptDegradedAdvice(`${shortList(uninspected)} could not be inspected. If it no longer writes with such a key`, uninspected)}`;
    const keep = dropped.some(({ key }) => key === IDENTITY_PROVIDER)
        ? "Keep these keys in the file, and `identity: {}` as the last provider; give a new secret a new name."
        : "Keep these keys in the file; give a new secret a new name.";
    return `${keep}\nA key can go once all controllers have restarted with another first key, and all objects have been rewritten.${waiver}`;
}

/** A warning for each first key of `next` that one of the `others` cannot read with yet. */
export function warnOfUnknownFirstKeys(next: EncryptionKeys, others: readonly ServerKeys[]): string[] {
    return listPatterns(...listKnownKeys(next, others)).flatMap((resource) => {
        const [first] = keysForResource(next, resource);
        if (first === undefined) return [];
        const names = others
            .filter(({ loaded, onDisk }) => (loaded ?? [onDisk]).some((keys) => !hasKey(keys, resource, first)))
            .map(({ name }) => name)
            .sort();
        if (names.length === 0) return [];
        return formatMessage({
            what: `${first.name} is the first key for ${resource}, but is not loaded on ${shortList(names)}`,
            evidence: "Until they restart, they cannot read what this controller writes.",
            advice: "To avoid that, add the key in second place first.",
        });
    });
}

/** Whether one of the `others` may write with a key that `after` has and `before` lacks. */
export function writesWithNewKey(
    before: EncryptionKeys,
    after: EncryptionKeys,
    others: readonly ServerKeys[],
): boolean {
    return listPatterns(before, after).some((resource) =>
        others
            .flatMap((server) => listWriteKeys(server, resource))
            .some((key) => hasKey(after, resource, key) && !hasKey(before, resource, key)),
    );
}

/** The names of the keys that the change has added, and that stored values may use. */
export function listUsedNewKeys({ before, after }: KeyChange, uses: readonly KeyUse[]): string[] {
    const isNew = ({ resource, key: name }: KeyUse): boolean =>
        keysForResource(new Map(after), resource).some(
            (key) => key.name === name && !hasKey(new Map(before), resource, key),
        );
    return [...new Set(uses.filter(isNew).map(({ key }) => key))];
}
