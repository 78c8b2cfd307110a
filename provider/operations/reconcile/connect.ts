import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { InputError, MkeError } from "../../basics/errors";
import { LoneControllerError } from "../../cluster/no-helper";
import { waitForOtherOperations } from "../../run/in-flight";
import { startOnlyController } from "./lone-controller";
import type { RoundOutcome } from "./retry-policy";
import { candidatesFor, type Node, openSession, pinsOf, type Purpose, type Session } from "./session";
import { logOf } from "./target";
import type { Abandon } from "./task";

/** Milliseconds between attempts to connect to a controller that is joining. */
const JOIN_PAUSE = 5_000;

/**
 * Connects to the node's cluster through a usable controller (the "helper"). If there is none, it throws, or returns a
 * `RoundOutcome` that tells the reconcile loop to retry. If the node is the only controller and cannot be started, it
 * may call `abandon` and return that result.
 */
export async function connect<T>(
    node: Node,
    purpose: Purpose,
    ownAddresses: readonly string[],
    abandon: Abandon<T> | undefined,
): Promise<Session | RoundOutcome<T>> {
    const { inputs, state, run } = node;
    try {
        return await openSession(node, purpose, { ownAddresses, probesEarly: purpose === "read" });
    } catch (error) {
        if (!(error instanceof MkeError) || error instanceof InputError) throw error;
        // Retry if another listed controller is joining in this run: when a cluster grows from one controller, no other
        // voter exists yet.
        const others = inputs.cluster.controllers.map(({ host }) => host).filter((host) => host !== inputs.host);
        if (purpose === "change" && run.inFlight.hasClaimed(others))
            return { retryReason: "helper-joins", error, first: () => sleep(JOIN_PAUSE, undefined) };
        // If the last two controllers are both removed, the second removal may start while the first controller is
        // leaving. Wait for it to finish.
        const clusterId = state.clusterId ?? inputs.cluster.id;
        const candidates = candidatesFor(node, clusterId);
        const leaving = (): string[] => run.inFlight.halfRemoved(candidates.map(({ host }) => host));
        if (leaving().length > 0)
            return {
                retryReason: "helpers-leaving",
                error,
                first: () => waitForOtherOperations(leaving, logOf(inputs)),
            };
        // The credentials in the state may be outdated, so retry with the program's current ones if they differ.
        const isRejected = purpose === "change" && !error.retryable && !(error instanceof LoneControllerError);
        if (
            isRejected &&
            !isDeepStrictEqual(candidates, candidatesFor({ ...node, usesCurrentLogin: true }, clusterId))
        ) {
            node.usesCurrentLogin = true;
            return { retryReason: "stored-login", error };
        }
        const { token } = state;
        if (!(error instanceof LoneControllerError) || purpose === "read" || node.isNew || token === undefined)
            throw error;
        return startOnlyController(node, { ...state, ...pinsOf(node), token }, error, abandon);
    }
}
