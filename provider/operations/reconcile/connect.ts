import { isDeepStrictEqual } from "node:util";
import { isFailure, MAY_PASS, NO_CLUSTER } from "../../basics/errors";
import { withoutWaiting } from "../../basics/retry-scope";
import { isBriefOutage } from "../../cluster/no-helper";
import { waitForOtherOperations } from "../../run/in-flight";
import { awaitsControllerAddresses, awaitsWorkers } from "../inventory/previous-controllers";
import { awaitLoneController, recoverLoneController } from "./lone-controller";
import { retryOnceHelperRuns, type RoundOutcome } from "./retry-policy";
import {
    listHelperCandidates,
    type ManagedNode,
    openSession,
    clusterPinsOf,
    type SessionPurpose,
    type Session,
} from "./session";
import { logOf } from "./target";
import type { AbandonClusterHandler } from "./task";
import { openAfterWriteOutage } from "./write-outage";

/**
 * Opens the connections (a `Session`) for one round of the reconcile loop. The provider reaches etcd and the Kubernetes
 * API through a running controller, the "helper".
 *
 * If no helper is found but the cause may be temporary, returns a `RoundOutcome` with a `retryReason`. The loop then
 * awaits `beforeRetry` and tries again. Other failures are thrown.
 *
 * - `purpose` is "read" if the caller only inspects the node, and "change" if it adds, updates or removes the node.
 * - `ownAddresses` are controller addresses that earlier rounds found to be this node itself.
 * - `abandon` is the fallback for a cluster whose only controller cannot safely be started. For example, a delete
 *   passes a callback that resets the host without contacting the cluster. The callback runs only if the inputs permit
 *   destroying the cluster. Its result is returned as `{ done: result }`, which ends the loop.
 */
export async function connectOrRequestRetry<T>(
    node: ManagedNode,
    purpose: SessionPurpose,
    ownAddresses: readonly string[],
    abandon: AbandonClusterHandler<T> | undefined,
): Promise<Session | RoundOutcome<T>> {
    const { inputs, state, run } = node;
    // Ask before the search, because an address may arrive just after the search has failed for lack of it.
    const mayLearnOfCluster = purpose === "change" && awaitsControllerAddresses(run, inputs);
    const mayLearnSecretHosts = purpose === "change" && awaitsWorkers(run);
    try {
        // `probesEarly` starts reading the host's state while the search for a helper is still running.
        const open = (): Promise<Session> =>
            openSession(node, purpose, { ownAddresses, probesEarly: purpose === "read" });
        // The rollback of a change that has caused an outage must not wait for the end of that outage.
        return await (purpose === "read" ? open() : withoutWaiting(() => openAfterWriteOutage(node, open)));
    } catch (error) {
        if (!isFailure(error) || isFailure(error, "invalid-input") || error.concern === "k0s-settings") throw error;
        // While a cluster grows from c1 to c1 and c2, c2 can serve as c1's helper only after c2 has become an etcd
        // voter. So retry if this Pulumi run has planned the join of another controller. Each planned join registers
        // ("claims") its machine in `run.inFlight`.
        const otherControllers = inputs.cluster.controllers
            .map(({ host }) => host)
            .filter((host) => host !== inputs.host);
        const isTooEarly =
            (mayLearnOfCluster && isFailure(error, NO_CLUSTER)) ||
            (mayLearnSecretHosts && isFailure(error, "secret-hosts"));
        if (isTooEarly || (purpose === "change" && run.inFlight.hasClaimed(otherControllers)))
            return retryOnceHelperRuns(error);
        // Suppose that the run removes the last two controllers, c1 and c2. The removal of c1 may start while c2 is
        // only partly removed. Wait until c2 is gone, then retry.
        const clusterId = state.clusterId ?? inputs.cluster.id;
        const candidates = listHelperCandidates(node, clusterId);
        const leavingControllers = (): string[] => run.inFlight.listPartlyRemoved(candidates.map(({ host }) => host));
        // A controller's removal that is itself partly done would wait for itself.
        if (leavingControllers().length > 0 && run.inFlight.listPartlyRemoved([inputs.host]).length === 0)
            return {
                retryReason: "helpers-leaving",
                error,
                beforeRetry: () => waitForOtherOperations(leavingControllers, logOf(inputs)),
            };
        if (isBriefOutage(error)) return { retryReason: "outage", error };
        // A permanent failure may mean that a controller rejected outdated SSH credentials from the Pulumi state. Retry
        // with the program's current credentials if they differ.
        const mayHaveStaleCredentials =
            purpose === "change" && !isFailure(error, MAY_PASS) && !isFailure(error, "lone-controller");
        if (
            mayHaveStaleCredentials &&
            !isDeepStrictEqual(candidates, listHelperCandidates({ ...node, usesCurrentCredentials: true }, clusterId))
        ) {
            node.usesCurrentCredentials = true;
            return { retryReason: "stored-login", error };
        }
        const awaited = purpose === "change" ? awaitLoneController(node, error) : undefined;
        if (awaited !== undefined) return awaited;
        // "lone-controller" means that this node is the only controller, and that SSH works but the cluster does
        // not respond. Starting k0s may help, but is safe only if the host is still the node in the Pulumi state.
        // Checking that needs `token`, the random ID that the resource's create saved in the state and on the host.
        const { token } = state;
        if (!isFailure(error, "lone-controller") || purpose === "read" || node.isNew || token === undefined)
            throw error;
        // `clusterPinsOf` returns the expected cluster ID and CA fingerprint.
        return recoverLoneController(node, { ...state, ...clusterPinsOf(node), token }, error, abandon);
    }
}
