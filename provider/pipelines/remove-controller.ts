import { findAlreadyRemovedMember } from "../decide/plans/finish-removal";
import type { RemovePlan } from "../decide/plans/plan";
import { omitUndefined } from "../basics/omit-undefined";
import type { DepartedController } from "../decide/state/controller-lease";
import type { Member } from "../model/cluster";
import { verifyMembership } from "../stages/checks/check-cluster";
import { warnOfStaleKubeProxy } from "../stages/checks/load-balancing";
import { verifySameEtcdCluster } from "../stages/checks/same-etcd";
import {
    deleteControllerLeases,
    deleteControlNode,
    deleteEtcdMember,
    deleteRenamedObjects,
    releaseLeadership,
    waitUntilMarkedLeft,
} from "../stages/membership/delete-objects";
import { deleteNode } from "../stages/node/delete-node";
import { KubeletWatch } from "../stages/node/kubelet-watch";
import { logEtcdLeftovers } from "../stages/files/configuration-notes";
import {
    leaveById,
    leaveBySpec,
    moveLeadership,
    verifyMemberLeft,
    waitForMemberToLeave,
} from "../stages/membership/leave-etcd";
import { requireLockHeld, shortenLockLease, extendLockLease } from "../stages/hold-lock";
import { recordRemovedController } from "../stages/membership/record-removed";
import { stopDepartedController } from "../stages/service/reset-host";
import { backUpAfter, backUpBefore } from "../stages/membership/backup";
import { buildOperationRecord, recordRemoval } from "../stages/record-operation";
import { removeEtcdMaintenance } from "../stages/membership/etcd-maintenance";
import type { Operation } from "../stages/operation";
import { runOrSkipBeforeRemove, deregisterUnlessReused, resetMachine } from "./remove-worker";
import { concurrently, runOn, pipeline, step } from "./pipeline";
import type { Removal } from "./removal-checks";
import { drainInSlot } from "./drain";
import { drainAndRemove } from "./drain-and-remove";
import { clearUpgradeRecordIfDone } from "../stages/upgrade/progress";

/**
 * The remaining work of a controller's removal. `member` is its etcd member, and `etcdMember` is k0s's EtcdMember
 * resource for it.
 */
export interface ControllerRemoval
    extends
        Omit<Removal, "member" | "resumes">,
        Pick<RemovePlan, "leaveMethod" | "member" | "etcdMember" | "controlNode" | "resumes"> {}

/**
 * Drains a controller, removes it from etcd, deletes its Kubernetes objects and resets its host. The drain comes first
 * because leaving etcd stops the kubelet (observed.md 2). Only a broken controller leaves etcd before it is drained.
 */
export const removeController = pipeline((operation: Operation, removal: ControllerRemoval) => {
    const { heldLock, inputs } = operation;
    const { host, member, node, steps } = removal;
    const alreadyRemovedId = findAlreadyRemovedMember(heldLock.unfinishedOperation, inputs, removal);
    const removedMemberId = member?.id ?? alreadyRemovedId;
    const watch = host === undefined && node !== undefined ? KubeletWatch.createIfAlive(operation, node) : undefined;
    return step(drainAndRemove, removal, {
        begin: [
            step(runOrSkipBeforeRemove, removal),
            member && step(backUpBefore, "remove"),
            step(recordRemoval, host, buildOperationRecord(operation, removal.recordAs ?? "remove", removedMemberId)),
            deletesMemberObjectFirst(removal) && step(deleteMemberObject, removal),
        ],
        shouldDrain: steps.order !== "leave-first" && node !== undefined && steps.drain,
        watch,
        hostToStop: member && host,
        leave: step(leaveAndReset, removal, watch),
        finish: [
            step(verifyMembership, omitUndefined({ removed: member?.id })),
            removedMemberId !== undefined && [
                step(recordRemovedController, removedMemberId, host),
                warnOfStaleKubeProxy,
            ],
            step(deregisterUnlessReused, removal, removedMemberId !== undefined),
            removedMemberId !== undefined && step(backUpAfter, "remove"),
        ],
    });
});

/**
 * True if the EtcdMember is deleted at the start: the plan requires that, or k0s has already marked the member as left.
 */
function deletesMemberObjectFirst({ steps, member, etcdMember }: ControllerRemoval): boolean {
    return steps.order === "object-first" || (member === undefined && etcdMember?.joined === "False");
}

const leaveAndReset = pipeline((operation: Operation, removal: ControllerRemoval, watch: KubeletWatch | undefined) => {
    const { clusterFacts, inputs } = operation;
    const { member, steps } = removal;
    // If an unreachable host died during the drain, its k0s cannot leave etcd (safety.md 10). Remove the member through
    // etcd's API instead, and finish the drain afterwards.
    const hasDied = watch?.hasStopped === true;
    // During an upgrade, remove the member through etcd's API, because k0s's leave protocol differs between versions
    // (observed.md 11).
    const mustRemoveById = hasDied || clusterFacts.upgrade !== undefined;
    return [
        extendLockLease,
        member && [
            step(leaveEtcd, mustRemoveById ? { ...removal, leaveMethod: "member-remove" } : removal, member),
            step(verifyMemberLeft, member.id),
            (mustRemoveById || removal.leaveMethod === "member-remove") &&
                step(releaseLeadership, departedControllerOf(operation, removal)),
        ],
        steps.order === "leave-first" && step(waitForJoinedFalse, removal),
        requireLockHeld,
        // Also check `inputs.upgrade`: a failed join at a new version may have left an upgrade record in the cluster,
        // even though all controllers run the same version.
        (clusterFacts.upgrade ?? inputs.upgrade) && step(clearUpgradeRecordIfDone, member),
        // etcd has confirmed the removal, so the reset need not wait for k0s to update the EtcdMember.
        concurrently(
            !deletesMemberObjectFirst(removal) && step(deleteMemberObject, removal),
            step(tearDown, removal, hasDied || steps.order === "leave-first"),
        ),
    ];
});

const leaveEtcd = pipeline(
    (_: Operation, { host, etcdMember, steps, leaveMethod }: ControllerRemoval, member: Member) => [
        steps.leave === "wait-left" && step(waitForMemberToLeave, member),
        steps.leave === "leave" && [
            host && !member.learner && member.health === "healthy" && step(moveLeadership, host.target, member),
            leaveMethod === "spec-leave" && etcdMember !== undefined
                ? step(leaveBySpec, member, etcdMember)
                : step(leaveById, member, etcdMember),
        ],
    ],
);

/** Stops k0s, deletes the Kubernetes objects that are named after the node, and resets the host. */
const tearDown = pipeline((operation: Operation, removal: ControllerRemoval, shouldDrainNow: boolean) => {
    const { host, member, node, controlNode, etcdMember, steps } = removal;
    return [
        runOn(host, [verifySameEtcdCluster, stopDepartedController]),
        shortenLockLease,
        shouldDrainNow && node && steps.drain && step(drainInSlot, {}),
        requireLockHeld,
        node && step(deleteNode, node),
        controlNode && step(deleteControlNode, controlNode),
        step(deleteControllerLeases, departedControllerOf(operation, removal)),
        runOn(host, [
            member && [step(verifyMemberLeft, member.id), step(deleteRenamedObjects, member, etcdMember)],
            () => operation.heldLock.assertHeld(),
            removeEtcdMaintenance,
            step(resetMachine, steps, () => requireLockHeld(operation)),
            logEtcdLeftovers,
        ]),
    ];
});

/**
 * Waits for the EtcdMember to report `Joined=False`, if the plan requires it. A timeout fails the removal with the host
 * unchanged.
 */
const waitForJoinedFalse = pipeline(
    (_: Operation, { etcdMember, steps, resumes }: ControllerRemoval) =>
        etcdMember &&
        steps.leave === "wait-joined-false" &&
        resumes === undefined &&
        step(waitUntilMarkedLeft, etcdMember),
);

const deleteMemberObject = pipeline((_: Operation, removal: ControllerRemoval) => {
    const { etcdMember, steps } = removal;
    if (etcdMember === undefined || !steps.deleteObject) return [];
    return [steps.order === "object-first" && step(waitForJoinedFalse, removal), step(deleteEtcdMember, etcdMember)];
});

function departedControllerOf(
    { nodeName }: Operation,
    { host, member, etcdMember, controlNode }: ControllerRemoval,
): DepartedController {
    const names = [nodeName, host?.hostFacts.hostName, etcdMember?.name, controlNode?.name];
    return { memberId: member?.id, etcdMember, names: names.filter((name) => name !== undefined) };
}
