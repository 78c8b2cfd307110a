/** Workers without `maxUnavailable` apply a setting in parallel, but only after it has worked on one of them (safety.md 21). */
import type { StoredNode } from "../reconcile/session";
import { logOf } from "../reconcile/target";

/** Call before the lock, if the update is going to restart a healthy node. */
export async function awaitFirstRestart(node: StoredNode): Promise<void> {
    const { run, inputs, state } = node;
    if (inputs.role !== "worker" || inputs.pool !== undefined) return;
    await run.rolloutOf(state.clusterId).awaitTrial(groupOf(node), { nodeName: state.nodeName, log: logOf(inputs) });
}

/** Runs an update, and then releases or stops the workers that wait for it. */
export async function trackFirstRestart<T>(node: StoredNode, update: () => Promise<T>): Promise<T> {
    const { run, state } = node;
    const rollout = run.rolloutOf(state.clusterId);
    try {
        const result = await update();
        rollout.endTrial(groupOf(node), state.nodeName, node.progress.hasRestarted ? "restarted" : "not restarted");
        return result;
    } catch (error) {
        rollout.endTrial(groupOf(node), state.nodeName, node.progress.hostChanged ? "failed" : "not restarted");
        throw error;
    }
}

/** Each pool has its own settings. Separate worker resources form one group. */
function groupOf({ run, inputs }: StoredNode): string {
    return run.program.lifecycleOf(inputs).component ?? "";
}
