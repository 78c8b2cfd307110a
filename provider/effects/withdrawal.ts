/** A controller that `hooks.leaveBalancer` took out of the load balancer ahead of its delete (safety.md 40). */
import { formatMessage } from "../basics/message";
import { inCancelScope } from "../basics/cancel-scope";
import { Deadline } from "../basics/deadline";
import { reasonOf } from "../basics/errors";
import { settleAll } from "../basics/settle-all";
import { readCluster } from "../cluster/cluster-view";
import type { RecordedNode } from "../decide/identity/recorded-nodes";
import { isWithdrawn, WITHDRAWN_ANNOTATION, withdrawnControllers } from "../decide/api-access/withdrawn-controllers";
import { otherDrift } from "../model/drift";
import { recoveryCommand } from "../model/program/preview-mode";
import { runAfterStart } from "../stages/hooks";
import { annotateWithdrawal } from "../stages/membership/leave-balancer";
import type { Operation } from "../stages/operation";
import type { Effect } from "./effect";

const WITHDRAWN_DRIFT = otherDrift("an interrupted removal has left the controller out of its load balancer");

/** The record is the ID of the controller's etcd member. */
export const withdrawalEffect: Effect<string> = {
    kind: "withdrawal",
    find: async (source) =>
        (await source.etcdMembers()).filter(isWithdrawn).map(({ annotations, peerAddress }) => ({
            record: annotations[WITHDRAWN_ANNOTATION] ?? "",
            peerAddress,
            drift: WITHDRAWN_DRIFT,
        })),
    // Only a controller's operation holds the control plane's lock.
    assess: ({ kind, withdrawals }, memberId) => ({
        isInScope: kind === "controller",
        isOfThisRun: withdrawals.receipts.has(memberId),
    }),
    async settle(operation, memberIds) {
        const { cluster, inputs } = operation;
        const clusterFacts = await readCluster(cluster, {}, Deadline.afterSeconds(inputs.timeouts.api));
        const controllers = withdrawnControllers(clusterFacts).filter(({ memberId = "" }) =>
            memberIds.includes(memberId),
        );
        // In a scope of its own, this ignores Ctrl-C, and does not count as the first change of the calling operation.
        await inCancelScope({ host: inputs.host, isCancelled: () => false, isUnderway: () => true }, () =>
            settleAll(...controllers.map((controller) => putBack({ ...operation, clusterFacts }, controller))),
        );
    },
};

async function putBack(operation: Operation, controller: RecordedNode): Promise<void> {
    const { withdrawals, heldLock, inputs, log } = operation;
    const { host, memberId = "" } = controller;
    withdrawals.receipts.delete(memberId);
    try {
        const opened = await withdrawals.open(controller);
        await heldLock.assertHeld();
        await runAfterStart(opened);
        await annotateWithdrawal(operation, memberId, null);
    } catch (error) {
        // An update must not report its own node as repaired.
        if (host === inputs.host && !withdrawals.isRemoval) throw error;
        log.warn(
            formatMessage({
                what: `${host} may still be out of its load balancer`,
                evidence: reasonOf(error),
                advice: `Run ${recoveryCommand(inputs)} in its stack.`,
            }),
        );
    }
}
