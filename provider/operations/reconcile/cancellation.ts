/**
 * Stops an operation that has not changed its node yet. The operation may have been queued for minutes, during which
 * the user may have pressed Ctrl-C or another node may have failed. An operation that has made a change continues, so
 * that the node is not left half changed (safety.md 18).
 */
import { inCancelScope } from "../../basics/cancel-scope";
import { toRefusedError } from "../../decide/plans/refusal";
import { refuseAfterCancel } from "../../decide/plans/run-guards";
import { nodeKindOf } from "../../model/inputs";
import { nodeKey } from "../../model/owner";
import type { Node } from "./session";

/**
 * Throws if the operation should no longer start. Call it after every wait for a lock or a queue. `hasBegun` is true if
 * the operation may already have changed the node or the cluster.
 */
export function throwIfStopped(node: Node, hasBegun: boolean): void {
    const { run, inputs, recheck } = node;
    if (hasBegun || isContinuingChange(node)) return;
    // `recheck` is the operation's own test of whether it may still proceed, for example after another node's failure.
    const refusal = refuseAfterCancel(run.isCancelled) ?? recheck?.();
    if (refusal !== undefined) throw toRefusedError(refusal, inputs.host);
    // Record when the wait ended, so that the operation's logged duration excludes the time spent queued.
    run.waitEndTimes.set(nodeKey(nodeKindOf(inputs.role), inputs.owner), performance.now());
}

/** Lets Ctrl-C abort the operation's waits until its first change. */
export function runCancellable<T>(node: Node, operation: () => Promise<T>): Promise<T> {
    // `hasStartedChanges` means that applying a plan has started. It is read only once, so it covers work done before
    // this call. `hostChanged` is read each time, and becomes true with the first write to the host.
    const { hasStartedChanges } = node.progress;
    const hasMadeChanges = (): boolean => hasStartedChanges || node.progress.hostChanged || isContinuingChange(node);
    return inCancelScope(
        { host: node.inputs.host, isCancelled: () => node.run.isCancelled, isUnderway: hasMadeChanges },
        operation,
    );
}

/**
 * True if the operation is the second half of a change in this run. Either it completes an earlier join
 * (`Node.isUnderway`), or it creates the replacement of a node that has already been removed.
 */
function isContinuingChange({ run, inputs, isUnderway }: Node): boolean {
    return isUnderway === true || run.replacementTurns.hasRemoved(inputs);
}
