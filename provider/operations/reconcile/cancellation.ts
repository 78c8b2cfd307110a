/**
 * Stops an operation that has not changed its node yet. The operation may have been queued for minutes, during which
 * the user may have pressed Ctrl-C or another node may have failed. An operation that has made a change continues, so
 * that the node is not left half changed (safety.md 18).
 */
import { inCancelScope } from "../../basics/cancel-scope";
import { toRefusedError } from "../../decide/plans/refusal";
import { refuseAfterCancel } from "../../decide/removal/run-guards";
import { nodeKindOf } from "../../model/inputs";
import { nodeKey } from "../../model/program/owner";
import type { ManagedNode } from "./session";

/**
 * Throws if the user has pressed Ctrl-C, or if another node's failure now forbids the operation. Call after every wait
 * for a lock or a queue.
 *
 * Never throws if `hasBegun`. Callers take that argument from `progress.hasStartedChanges`, which an operation sets
 * when it starts to apply a plan.
 */
export function throwIfStopped(node: ManagedNode, hasBegun: boolean): void {
    const { run, inputs, recheck } = node;
    if (hasBegun || isContinuingChange(node)) return;
    // A delete or an update sets `recheck`, which repeats checks such as whether another node has failed.
    const refusal = refuseAfterCancel(run.isCancelled) ?? recheck?.();
    if (refusal !== undefined) throw toRefusedError(refusal, inputs.host, run.isCancelled ? "cancelled" : "refused");
    // Record when the wait ended, so that the operation's logged duration excludes the time spent queued.
    run.waitEndTimes.set(nodeKey(nodeKindOf(inputs.role), inputs.owner), performance.now());
}

/** Lets Ctrl-C abort the operation's waits until its first change. */
export function runCancellable<T>(node: ManagedNode, operation: () => Promise<T>): Promise<T> {
    // An operation sets `hasStartedChanges` ahead of its first write, and may still wait in between. Ctrl-C must be
    // able to abort those waits. So copy the flag now: the copy is true only if a plan was started before this call.
    const { hasStartedChanges } = node.progress;
    // `hostChanged` becomes true with the first write to the host. While this returns true, the cancel scope lets the
    // operation continue despite Ctrl-C.
    const hasMadeChanges = (): boolean => hasStartedChanges || node.progress.hostChanged || isContinuingChange(node);
    return inCancelScope(
        { host: node.inputs.host, isCancelled: () => node.run.isCancelled, isUnderway: hasMadeChanges },
        operation,
    );
}

/**
 * True if the operation must finish what an earlier operation of this Pulumi run started:
 * - `isUnderway`: a controller joined etcd, then released the lock while its Node became Ready. This operation
 *   completes that join.
 * - `hasRemoved`: Pulumi is replacing the resource and has deleted the old node. Stopping this create would leave the
 *   cluster one node short.
 */
function isContinuingChange({ run, inputs, isUnderway }: ManagedNode): boolean {
    return isUnderway === true || run.replacementTurns.hasRemoved(inputs);
}
