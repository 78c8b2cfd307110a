/** The evidence about a change of the API server's encryption keys. Each `secret` is a SHA-256 of the key material. */
import { isObject } from "../raw-object";
import type { EncryptionKey, EncryptionKeys } from "./encryption";

/** Readable only by root. The key file that the API server has loaded, as a `SavedFile`, once it has been replaced. */
export const LOADED_KEY_FILE_PATH = "/etc/pulumi-mke/loaded-keys.json";

/** `EncryptionKeys` as JSON. */
export type KeyEntries = readonly (readonly [pattern: string, keys: readonly EncryptionKey[]])[];

/** What a running API server had loaded when pulumi-mke replaced its key file. */
export interface LoadedKeysRecord {
    /** The server's start, in seconds since 1970. The record says nothing about a later process. */
    readonly startedAt: number;
    readonly candidates: readonly KeyEntries[];
}

export function isLoadedKeysRecord(value: unknown): value is LoadedKeysRecord {
    return isObject(value) && typeof value["startedAt"] === "number" && Array.isArray(value["candidates"]);
}

export interface ServerKeys {
    readonly name: string;
    /** The keys in its file. If the host could not be inspected, those in the file that is about to change. */
    readonly onDisk: EncryptionKeys;
    /** The server uses one of these sets. Empty if it does not run, and undefined if that is unknown. */
    readonly loaded: readonly EncryptionKeys[] | undefined;
}

/** The values of one resource in etcd that have the same key name. */
export interface KeyUse {
    /** Such as `secrets` or `deployments.apps`. */
    readonly resource: string;
    readonly key: string;
    readonly count: number;
}

/** What a rollback must know before it takes new keys away again. */
export interface KeyChange {
    /** The new file. */
    readonly path: string;
    /** The keys that the API server has loaded, as far as that is known. */
    readonly before: KeyEntries;
    /** An earlier update has replaced the file with those keys. */
    readonly isReplaced: boolean;
    readonly after: KeyEntries;
    readonly etcdPrefix: string;
    /** Another controller writes, or may write, with a key that only the new file has. */
    readonly isUsedElsewhere: boolean;
}
