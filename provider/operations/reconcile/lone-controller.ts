import { classify } from "../../basics/concerns";
import { type Deadline, waitFor, type PollResult } from "../../basics/deadline";
import { type MkeError, recover, RefusedError } from "../../basics/errors";
import { repairAdviceOf } from "../../cluster/no-helper";
import { isUnusable } from "../../cluster/unusable-helper";
import { type StoredController, mayResetWithoutStart, planLoneStart } from "../../decide/repair/lone-controller";
import { isRefusal } from "../../decide/plans/refusal";
import { rollBackLoneController } from "../../pipelines/lone-rollback";
import { waitForOtherOperations } from "../../run/in-flight";
import type { HostContext } from "../../stages/operation";
import { ownerContextOf } from "../../stages/owner-context";
import { reprobe } from "../../stages/reprobe";
import { stage } from "../../stages/stage";
import { retryOnceHelperRuns, type RetryRequest, type RoundOutcome } from "./retry-policy";
import { type ManagedNode, withSession } from "./session";
import { hostContextOf, logOf, openTarget, probeTarget } from "./target";
import type { AbandonClusterHandler } from "./task";
import { MARKER_ONLY_LOCK } from "../../lock/no-lock";
import { startService } from "../../stages/service/install-service";
import { knownVersionsOf } from "../../decide/host/known-versions";
import { requireStartable } from "../../stages/service/require-startable";

/**
 * Handles a cluster whose only ("lone") controller is reachable over SSH, but whose API is down. Operations need the
 * API, so k0s must be started first. That is safe only if the host still has the identity and the etcd data that the
 * Pulumi state (`storedController`) describes. Without its data, k0s would create a new cluster (safety.md 13).
 *
 * If starting is safe, tells the reconcile loop to start k0s and retry the operation. Otherwise throws, unless the
 * inputs permit destroying the cluster and the caller has passed `abandon`. That callback then runs instead of the
 * operation.
 */
export async function recoverLoneController<T>(
    node: ManagedNode,
    storedController: StoredController,
    error: MkeError,
    abandon: AbandonClusterHandler<T> | undefined,
): Promise<RoundOutcome<T>> {
    if (repairAdviceOf(error.cause) !== undefined) throw error;
    const target = openTarget(node);
    const host = await probeTarget(target, node);
    const plan = planLoneStart(host, storedController, isUnusable(error.cause, "k0s-unresponsive"));
    if (isRefusal(plan)) {
        const refusal = new RefusedError({
            ...error.details,
            what: `${error.details.what}; it is not started: ${plan.what}`,
            ...(plan.advice !== undefined && { advice: plan.advice, timeoutsToRaise: [] }),
            ...classify(plan),
        });
        if (abandon === undefined || !mayResetWithoutStart(node.inputs, plan)) throw refusal;
        return { done: await abandon(refusal) };
    }
    // Takes no cluster lock, because the lock is a Lease and the API is down.
    const hostContext = { ...hostContextOf(target, node.inputs, host), heldLock: MARKER_ONLY_LOCK };
    const knownVersions = knownVersionsOf(node.state.k0sVersion, node.inputs.k0s.version);
    if (plan.kind === "start") requireStartable({ ...hostContext, wasAlreadyChanged: false }, { knownVersions });
    const startAndWait = async (): Promise<undefined> => {
        // The other kind is "wait": the service is already active, but k0s does not respond yet.
        if (plan.kind === "start") await startService(hostContext);
        await recover(waitUntilUsable(hostContext, node), ["timeout"], async (timeout) => {
            const hostFacts = await reprobe(hostContext);
            const context = ownerContextOf({ ...hostContext, hostFacts });
            if (context === undefined || isRefusal(planLoneStart(hostFacts, storedController))) throw timeout;
            await rollBackLoneController(context, timeout);
            await waitUntilUsable(hostContext, node);
        });
    };
    const beforeRetry = (): Promise<undefined> => {
        const { startingAlone } = node.run.clusterOf(node.state.clusterId);
        startingAlone.add(node.inputs.host);
        return startAndWait().finally(() => startingAlone.delete(node.inputs.host));
    };
    return { retryReason: "started-alone", error, beforeRetry };
}

/** For a worker that has found no helper: this run may yet start the only controller. */
export function awaitLoneController({ run, inputs, state }: ManagedNode, error: MkeError): RetryRequest | undefined {
    const [controller, ...others] = run.versions.listInCluster("controller", state.clusterId);
    if (inputs.role !== "worker" || controller === undefined || others.length > 0) return undefined;
    if (controller.step !== "updating" && !(controller.step === "planned" && run.versions.isPatient()))
        return undefined;
    const { startingAlone } = run.clusterOf(state.clusterId);
    return retryOnceHelperRuns(error, () => waitForOtherOperations(() => [...startingAlone], logOf(inputs)));
}

/** Polls until a connection to the cluster succeeds. */
const waitUntilUsable = stage(
    "waiting for k0s",
    ({ timeouts }) => timeouts.api,
    async (_: HostContext, node: ManagedNode, deadline: Deadline) => {
        const connect = (): Promise<PollResult<true>> => withSession(node, () => ({ done: true }) as const);
        const poll = (): Promise<PollResult<true>> =>
            recover(connect(), ["lone-controller"], (error) => ({ pendingReason: error.details.what }));
        await waitFor<true>({ stage: "waiting for k0s", host: node.inputs.host, deadline, poll });
    },
);
