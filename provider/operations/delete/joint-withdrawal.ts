/** A controller's delete also takes the other departing controllers out of the load balancer (safety.md 40). */
import { selectFellowDepartures } from "../../decide/state/withdrawn-controllers";
import type { Withdrawals } from "../../stages/operation";
import type { NodeOutputs } from "../../state/outputs";
import { cleanUpAfter } from "../reconcile/clean-up";
import { withOperationLock } from "../reconcile/locks";
import type { StoredNode } from "../reconcile/session";
import type { ReconcileRound } from "../reconcile/task";
import { openController, returnWithdrawnControllers } from "../reconcile/withdrawals";
import { deleteContextOf } from "./delete-context";

export function withdrawalsFor({ session, facts }: ReconcileRound, state: NodeOutputs): Withdrawals | undefined {
    const { run } = session;
    const { memberId, clusterId } = state;
    if (memberId === undefined) return undefined;
    return {
        memberId,
        receipts: run.withdrawalsOf(clusterId),
        listFellows: () => (run.isCancelled ? [] : selectFellowDepartures(deleteContextOf(run, state), facts.cluster)),
        open: (controller) => openController(session, controller),
    };
}

/**
 * Call when a delete has ended. After a failure or Ctrl-C, Pulumi starts no further delete, so the last controller to
 * finish puts the remaining ones back.
 */
export async function settleWithdrawals(
    node: StoredNode,
    { hasFailed }: { readonly hasFailed: boolean },
): Promise<void> {
    const { run, inputs, state } = node;
    const receipts = run.withdrawalsOf(state.clusterId);
    if (!hasFailed) receipts.delete(state.memberId ?? "");
    const hasRunStopped = hasFailed || run.isCancelled || run.failures.all.length > 0;
    if (inputs.role === "worker" || receipts.size === 0 || !hasRunStopped) return;
    if (run.inFlight.removalsOfKind(inputs, state.clusterId).length > 0) return;
    await cleanUpAfter(node, "controllers may stay out of their load balancer", (session) =>
        withOperationLock(session, state.nodeName, undefined, async (held) => {
            await returnWithdrawnControllers(session, held);
            return { done: undefined };
        }),
    );
}
