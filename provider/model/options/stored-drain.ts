import type { RawObject } from "../raw-object";

/**
 * `drain.deleteLocalData: "recreate"` is stored as `deleteLocalData: true` with `recreateClaims: true`, because programs
 * read the output `drain.deleteLocalData` as a boolean.
 */
export function toStoredDrain(drain: RawObject): RawObject {
    return drain["deleteLocalData"] === "recreate" ? { ...drain, deleteLocalData: true, recreateClaims: true } : drain;
}
