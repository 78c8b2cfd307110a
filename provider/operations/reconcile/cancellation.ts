/**
 * The last check before a node is changed. The operation may have been queued for minutes, during which the user may
 * have pressed Ctrl-C or another node may have failed.
 */
import { inCancelScope } from "../../basics/cancel-scope";
import { toRefusedError } from "../../decide/plans/refusal";
import { refuseAfterCancel } from "../../decide/plans/run-guards";
import { nodeKindOf } from "../../model/inputs";
import { nodeKey } from "../../model/owner";
import type { Node } from "./session";

/**
 * Throws if the operation should no longer start. Call it after every wait for a lock or a queue. It never stops an
 * operation that has already changed something (safety.md 18).
 */
export function throwIfStopped(node: Node, hasBegun: boolean): void {
    const { run, inputs, recheck } = node;
    if (hasBegun || isContinuingChange(node)) return;
    const refusal = refuseAfterCancel(run.isCancelled) ?? recheck?.();
    if (refusal !== undefined) throw toRefusedError(refusal, inputs.host);
    // Record when the wait ended, so that the operation's logged duration excludes the time spent queued.
    run.turnStarts.set(nodeKey(nodeKindOf(inputs.role), inputs.owner), performance.now());
}

/** Lets Ctrl-C abort the operation's waits until its first change. */
export function runCancellable<T>(node: Node, operation: () => Promise<T>): Promise<T> {
    const { begun } = node.progress;
    const isUnderway = (): boolean => begun || node.progress.hostChanged || isContinuingChange(node);
    return inCancelScope({ host: node.inputs.host, isCancelled: () => node.run.isCancelled, isUnderway }, operation);
}

/** True if this run has already changed the node, or has removed the node that it replaces. */
function isContinuingChange({ run, inputs, isUnderway }: Node): boolean {
    return isUnderway === true || run.replacementTurns.hasRemoved(inputs);
}
