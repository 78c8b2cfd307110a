import { sha256Hex } from "../../basics/hash";
import type { NodeInputs } from "../inputs";
import { isObject } from "../raw-object";

/** The SHA-256 that a host records in place of `restartTriggers`, which may be secret. Undefined without triggers. */
export function restartTriggersHash({ restartTriggers = [] }: Pick<NodeInputs, "restartTriggers">): string | undefined {
    if (restartTriggers.length === 0) return undefined;
    return sha256Hex(JSON.stringify(restartTriggers, withSortedKeys));
}

/** True if `restartTriggers` has changed to a non-empty value since its hash was recorded. */
export function hasNewRestartTriggers(
    inputs: Pick<NodeInputs, "restartTriggers">,
    recordedHash: string | undefined,
): boolean {
    const hash = restartTriggersHash(inputs);
    return hash !== undefined && hash !== recordedHash;
}

function withSortedKeys(_key: string, value: unknown): unknown {
    return isObject(value) ? Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1))) : value;
}
