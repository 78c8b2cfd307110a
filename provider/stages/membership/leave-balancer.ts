/** Takes departing controllers out of the load balancer together (safety.md 40). */
import { isDeepStrictEqual } from "node:util";
import { reasonOf } from "../../basics/errors";
import { settleAll } from "../../basics/settle-all";
import { shortList } from "../../basics/text";
import { classifyCoverage } from "../../decide/api-access/external-address";
import type { RecordedNode } from "../../decide/identity/recorded-nodes";
import { findActiveEtcdMember, WITHDRAWN_ANNOTATION } from "../../decide/api-access/withdrawn-controllers";
import type { AddressSample } from "../../model/addresses";
import { tryParseMemberId } from "../../model/cluster";
import type { WithdrawalReceipt } from "../../model/membership/withdrawal";
import { sampleExternalAddress } from "../checks/external-address";
import { hasHook, runLeaveBalancer } from "../hooks";
import type { HostContext, Operation, Withdrawals, JointDelete } from "../operation";

type ClusterContext = Pick<Operation, "cluster" | "clusterFacts" | "heldLock">;

/** Runs `hooks.leaveBalancer` for a removal, unless another controller's delete has already done so. */
export async function leaveBalancer(operation: Operation, host: HostContext): Promise<void> {
    const { withdrawals, jointDelete, log } = operation;
    if (jointDelete === undefined) return runLeaveBalancer(host);
    const { memberId } = jointDelete;
    if (isDeepStrictEqual(withdrawals.receipts.get(memberId), receiptOf(host))) {
        log.line("already out of the load balancer");
        return;
    }
    const fellows = await selectDispensable(operation, withdrawals, jointDelete);
    if (fellows.length > 0)
        log.line(
            `${shortList(fellows.map((fellow) => fellow.host))} will leave the load balancer now, ahead of their removal`,
            "quiet",
        );
    // A fellow's own delete repeats a failed hook, and reports the error with the right advice.
    const withdrawFellow = (fellow: RecordedNode): Promise<void> =>
        withdrawals
            .open(fellow)
            .then((fellowHost) => withdraw(operation, withdrawals, fellowHost, fellow.memberId ?? ""))
            .catch((error: unknown) =>
                log.line(`${fellow.host} leaves the load balancer later, with its own removal: ${reasonOf(error)}`),
            );
    await settleAll(withdraw(operation, withdrawals, host, memberId), ...fellows.map(withdrawFellow));
}

/** The fellows, if every IP address of the balancer provably works without them and without this controller. */
async function selectDispensable(
    operation: Operation,
    { receipts }: Withdrawals,
    { memberId, listFellows }: JointDelete,
): Promise<RecordedNode[]> {
    const fellows = listFellows();
    const waiting = fellows.filter((fellow) => !receipts.has(fellow.memberId ?? ""));
    if (waiting.length === 0) return [];
    const leavingIds = [{ memberId }, ...fellows].flatMap((node) => tryParseMemberId(node.memberId) ?? []);
    const remainingIds = operation.clusterFacts.members.map(({ id }) => id).filter((id) => !leavingIds.includes(id));
    const isCovered = (samples: readonly AddressSample[]): boolean =>
        leavingIds.every((stoppingId) => classifyCoverage(samples, { stoppingId, remainingIds }) === "covered");
    if (isCovered(await sampleExternalAddress(operation, isCovered))) return waiting;
    operation.log.line(
        "controllers leave the load balancer one at a time, because it is not proven to work without all of them",
    );
    return [];
}

/** Annotates first, so that the run after a kill finds the controller. */
async function withdraw(
    context: ClusterContext,
    { receipts }: Withdrawals,
    host: HostContext,
    memberId: string,
): Promise<void> {
    if (!hasHook(host, "leaveBalancer")) return;
    receipts.set(memberId, undefined);
    await annotateWithdrawal(context, memberId, memberId);
    await runLeaveBalancer(host);
    receipts.set(memberId, receiptOf(host));
}

export async function annotateWithdrawal(
    { cluster, clusterFacts, heldLock }: ClusterContext,
    memberId: string,
    value: string | null,
): Promise<void> {
    const object = findActiveEtcdMember(clusterFacts, { memberId });
    if (object === undefined) return;
    await heldLock.assertHeld();
    await cluster.kube.patchEtcdMember(object.name, object.uid, { annotations: { [WITHDRAWN_ANNOTATION]: value } });
}

function receiptOf({ inputs, hostFacts }: HostContext): WithdrawalReceipt {
    return { commands: inputs.hooks.leaveBalancer, bootId: hostFacts.bootId, k0sState: hostFacts.status.state };
}
