import { ConnectionError } from "../basics/errors";
import { livenessOf } from "../decide/state/dead";
import { namedUnreachable } from "../run/permissions";
import { changedInputs, isStoredOnly } from "../state/diff";
import type { FoundOutputs, NodeOutputs } from "../state/outputs";
import { foundIn } from "./found";
import type { Situation } from "./look";
import { UNREACHABLE } from "./read";
import type { Session } from "./session";

/** Changes of these need the cluster, but not the host. */
const CLUSTER_SIDE = ["cluster", "lifecycle"];

export interface StoreOnly {
    readonly kind: "store";
    readonly why: string;
    readonly lookAgain: false;
}

/**
 * An update of an unreachable host succeeds if none of its changes needs the host. With no change at all, it succeeds only for a dead
 * node and a user who permits removing dead nodes: a failure would stop the engine before it repairs the others.
 */
export function storeWhileDown({ inputs }: Session, situation: Situation, olds: NodeOutputs): StoreOnly | undefined {
    const { host, otherHostKey, loginRejected, cluster, unreachable = UNREACHABLE } = situation;
    if (host !== undefined || otherHostKey || loginRejected === true) return undefined;
    const changed = changedInputs({ ...olds }, { ...inputs });
    const isPermitted = inputs.onUnreachable === "remove-from-cluster" || namedUnreachable().length > 0;
    const mayStore =
        changed.length === 0
            ? isPermitted && livenessOf(olds, cluster).life === "dead"
            : isStoredOnly(changed.filter((input) => !CLUSTER_SIDE.includes(input)));
    return mayStore ? { kind: "store", why: unreachable, lookAgain: false } : undefined;
}

/** An error handler that runs `fallback` if a connection fails for a node that the state already lists as unreachable. */
export function ifStillUnreachable<T>(
    { status }: NodeOutputs,
    fallback: (error: ConnectionError) => T,
): (error: unknown) => T {
    return (error) => {
        if (error instanceof ConnectionError && error.retryable && status === "unreachable") return fallback(error);
        throw error;
    };
}

export function foundDown(olds: NodeOutputs): FoundOutputs {
    return { ...foundIn(olds), origin: undefined, status: "unreachable", state: UNREACHABLE, drift: [UNREACHABLE] };
}
