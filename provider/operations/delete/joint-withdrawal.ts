/** A controller's delete also takes the other departing controllers out of the load balancer (safety.md 40). */
import { selectFellowDepartures } from "../../decide/state/withdrawn-controllers";
import type { Withdrawals } from "../../stages/operation";
import type { NodeOutputs } from "../../state/outputs";
import { cleanUpAfter } from "../reconcile/clean-up";
import { withOperationLock } from "../reconcile/locks";
import { openController } from "../reconcile/recorded-controller";
import type { StoredNode } from "../reconcile/session";
import type { ReconcileRound } from "../reconcile/task";
import { returnWithdrawnControllers } from "../reconcile/withdrawals";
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
 * Call when a node's delete has ended. After a failure or Ctrl-C, Pulumi starts no further delete in any cluster, so
 * the controllers that still await theirs are put back.
 */
export async function settleWithdrawals(
    { run, inputs, state }: StoredNode,
    { hasFailed }: { readonly hasFailed: boolean },
): Promise<void> {
    if (inputs.role !== "worker") run.lastControllerDeletes.set(state.clusterId, { inputs, state });
    if (!hasFailed) run.withdrawalsOf(state.clusterId).delete(state.memberId ?? "");
    const hasRunStopped = hasFailed || run.isCancelled || run.failures.all.length > 0;
    if (!hasRunStopped) return;
    for (const controller of run.lastControllerDeletes.values()) await returnFellowsOf({ run, ...controller });
}

/** Does nothing while another controller of the cluster is being deleted, because that delete settles them. */
async function returnFellowsOf(controller: Pick<StoredNode, "run" | "inputs" | "state">): Promise<void> {
    const { run, inputs, state } = controller;
    if (run.withdrawalsOf(state.clusterId).size === 0) return;
    if (run.inFlight.removalsOfKind(inputs, state.clusterId).length > 0) return;
    await cleanUpAfter(controller, "controllers may stay out of their load balancer", (session) =>
        withOperationLock(session, state.nodeName, undefined, async (held) => {
            await returnWithdrawnControllers(session, held);
            return { done: undefined };
        }),
    );
}
