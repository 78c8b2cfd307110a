import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { InputError, MkeError } from "../../basics/errors";
import { LoneControllerError } from "../../cluster/no-helper";
import { waitForOtherOperations } from "../../run/in-flight";
import { startOnlyController } from "./lone-controller";
import type { RoundOutcome } from "./retry-policy";
import {
    listHelperCandidates,
    type Node,
    openSession,
    clusterPinsOf,
    type SessionPurpose,
    type Session,
} from "./session";
import { logOf } from "./target";
import type { AbandonClusterHandler } from "./task";

/** Milliseconds between attempts to connect to a controller that is joining. */
const JOIN_RETRY_MS = 5_000;

/**
 * Connects to the node's cluster through a usable controller (the "helper"). If there is none, it throws, or returns a
 * `RoundOutcome` that tells the reconcile loop to retry. If the node is the only controller and cannot be started, it
 * may call `abandon` and return that result.
 */
export async function connectOrRequestRetry<T>(
    node: Node,
    purpose: SessionPurpose,
    ownAddresses: readonly string[],
    abandon: AbandonClusterHandler<T> | undefined,
): Promise<Session | RoundOutcome<T>> {
    const { inputs, state, run } = node;
    try {
        return await openSession(node, purpose, { ownAddresses, probesEarly: purpose === "read" });
    } catch (error) {
        if (!(error instanceof MkeError) || error instanceof InputError) throw error;
        // Retry if another listed controller is joining in this run: when a cluster grows from one controller, no other
        // voter exists yet.
        const otherControllers = inputs.cluster.controllers
            .map(({ host }) => host)
            .filter((host) => host !== inputs.host);
        if (purpose === "change" && run.inFlight.hasClaimed(otherControllers))
            return { retryReason: "helper-joins", error, beforeRetry: () => sleep(JOIN_RETRY_MS, undefined) };
        // If the last two controllers are both removed, the second removal may start while the first controller is
        // leaving. Wait for it to finish.
        const clusterId = state.clusterId ?? inputs.cluster.id;
        const candidates = listHelperCandidates(node, clusterId);
        const leavingControllers = (): string[] => run.inFlight.listPartlyRemoved(candidates.map(({ host }) => host));
        if (leavingControllers().length > 0)
            return {
                retryReason: "helpers-leaving",
                error,
                beforeRetry: () => waitForOtherOperations(leavingControllers, logOf(inputs)),
            };
        // The credentials in the state may be outdated, so retry with the program's current ones if they differ.
        const isRejected = purpose === "change" && !error.retryable && !(error instanceof LoneControllerError);
        if (
            isRejected &&
            !isDeepStrictEqual(candidates, listHelperCandidates({ ...node, usesCurrentCredentials: true }, clusterId))
        ) {
            node.usesCurrentCredentials = true;
            return { retryReason: "stored-login", error };
        }
        const { token } = state;
        if (!(error instanceof LoneControllerError) || purpose === "read" || node.isNew || token === undefined)
            throw error;
        return startOnlyController(node, { ...state, ...clusterPinsOf(node), token }, error, abandon);
    }
}
