/**
 * Puts a node back into service by running `hooks.afterStart` and settling its effects. Used at the end of an update, after a
 * failed drain or removal, and when a node with an interrupted change is adopted or that change is reverted.
 */
import { formatMessage } from "../basics/message";
import { isFailure, reasonOf } from "../basics/errors";
import { hasWorkingKubelet } from "../decide/health/readiness";
import { settleEffects } from "../effects";
import { UNCORDON_STAGE } from "../effects/cordon";
import { runAfterStart } from "../stages/hooks";
import type { HostContext, Operation, HostOperation } from "../stages/operation";
import { stage, action } from "../stages/stage";
import { blameLostTargets } from "../stages/volumes/lost-targets";
import { runOn, pipeline, type Steps } from "./pipeline";
import { putBackStuckPods } from "./put-back";
import { CORDON_ANNOTATION } from "../decide/host/names";

export interface OutOfServiceState {
    /** The host, if `hooks.beforeStop` may have run on it. */
    readonly stoppedHost: HostContext | undefined;
    /** True if a drain may have cordoned or tainted the Node. */
    readonly isDrained: boolean;
    /**
     * Steps that delete the stored record of the unfinished operation. They run last, so that if this run is killed,
     * the next run still finds the record and repeats the hook and the uncordon.
     */
    readonly clearRecord?: Steps<Operation>;
}

const settleOnReturn = action(
    (operation: Operation) => settleEffects(operation, "returning"),
    () => [UNCORDON_STAGE],
);

export const returnToService = pipeline((_: Operation, { stoppedHost, isDrained, clearRecord }: OutOfServiceState) => [
    runOn(stoppedHost, runAfterStart),
    isDrained && settleOnReturn,
    clearRecord,
]);

/**
 * Tries to put the node back into service after `error`. Returns the error, with advice on whether the Node is still
 * cordoned. If a hook is still running, `hooks.afterStart` waits for `hookEnd`, but the uncordon does not.
 */
export async function returnToServiceOnError(
    operation: Operation,
    error: unknown,
    outOfService: OutOfServiceState,
    hookEnd?: Promise<void>,
): Promise<unknown> {
    if (!isFailure(error)) return error;
    const { cluster, heldLock, nodeName, log } = operation;
    // The lock can be lost while the hook runs.
    const waitForHook = async (): Promise<void> => hookEnd?.then(() => heldLock.assertHeld());
    try {
        await heldLock.assertHeld();
        const node = outOfService.isDrained ? await cluster.kube.node(nodeName) : undefined;
        // Uncordon first and run the hook second. Evicted pods may be waiting for this Node, so a failing hook must not
        // leave it cordoned.
        if (node !== undefined) await settleEffects(operation, "failed");
        const isDown = node !== undefined && !hasWorkingKubelet(node);
        const notes = node === undefined || isDown ? [] : await putBackStuckPods(operation, error);
        await waitForHook();
        await returnToService(operation, { ...outOfService, isDrained: false, ...(isDown && { clearRecord: [] }) });
        const blamed = await blameLostTargets(operation, error);
        const reported = notes.reduce((withNotes, note) => withNotes.withAddedAdvice(note), blamed);
        if (isDown)
            return reported.withAddedAdvice({ effect: `Node ${nodeName} stays cordoned, because it is NotReady.` });
        if (node?.unschedulable !== true) return reported;
        const isOwnCordon = CORDON_ANNOTATION in node.annotations;
        const cordonStatus = isOwnCordon
            ? "is schedulable again, because the operation stopped there"
            : "stays cordoned, because another client cordoned it";
        return reported.withAddedAdvice({ effect: `Node ${nodeName} ${cordonStatus}.` });
    } catch (recoveryError) {
        log.warn(
            formatMessage({ what: `${nodeName} could not be returned to service`, evidence: reasonOf(recoveryError) }),
        );
        return error.withAddedAdvice({ effect: `${nodeName} may still be cordoned or out of its load balancer.` });
    }
}

/** Ends the turn, and those of earlier interrupted runs. This unblocks the other nodes. */
export const releaseRolloutTurn = stage(
    "completing the change",
    ({ timeouts }) => timeouts.api,
    async (operation: HostOperation) => {
        await operation.heldLock.assertHeld();
        await settleEffects(operation, "verified");
        // Makes the next write of the marker file drop the baseline.
        operation.progress.marker.baseline = undefined;
    },
    { retriesApi: true },
);
