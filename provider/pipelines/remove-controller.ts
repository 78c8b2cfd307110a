/**
 * Removes a controller. Besides its host and its Node, a controller has three things to remove:
 * - `member`: its entry in etcd's member list.
 * - `etcdMember`: k0s's EtcdMember custom resource, which reports `Joined=False` once the member has left.
 * - `controlNode`: k0s's ControlNode custom resource.
 * Any of these may already be gone, for example after an interrupted run. The steps for it are then skipped.
 *
 * The plan chooses one of three sequences in `steps.order`:
 * - "drain-first", for a healthy controller: drain, then leave etcd. The drain comes first because leaving etcd stops
 *   the kubelet (observed.md 2).
 * - "leave-first", for a broken controller: leave etcd, then drain.
 * - "object-first", for a running controller whose member is already gone: delete the EtcdMember, then drain.
 */
import { findAlreadyRemovedMember } from "../decide/removal/finish-removal";
import { controllerVersions } from "../decide/upgrade/controller-versions";
import type { RemovePlan } from "../decide/plans/plan";
import { omitUndefined } from "../basics/omit-undefined";
import type { DepartedController } from "../decide/dead-nodes/controller-lease";
import type { Member } from "../model/cluster";
import { verifyMembership } from "../stages/checks/check-cluster";
import { warnOfStaleKubeProxy } from "../stages/checks/load-balancing";
import { verifySameEtcdCluster } from "../stages/checks/same-etcd";
import {
    deleteControllerLeases,
    deleteControlNode,
    deleteEtcdMember,
    deleteRenamedObjects,
    releaseK0sLeadership,
    waitUntilMarkedLeft,
} from "../stages/membership/delete-objects";
import { deleteNode } from "../stages/node/delete-node";
import { KubeletWatch } from "../stages/node/kubelet-watch";
import { logEtcdLeftovers } from "../stages/files/configuration-notes";
import {
    leaveById,
    leaveBySpec,
    moveEtcdLeadership,
    verifyMemberLeft,
    waitForMemberToLeave,
} from "../stages/membership/leave-etcd";
import { requireLockHeld, shortenLockLease, extendLockLease } from "../stages/hold-lock";
import { recordRemovedController } from "../stages/membership/record-removed";
import { stopDepartedController } from "../stages/service/reset-host";
import { backUpAfter, backUpBefore } from "../stages/membership/backup";
import { moveBackups } from "../stages/membership/move-backups";
import { buildOperationRecord, recordRemoval } from "../stages/record-operation";
import { removeEtcdMaintenance } from "../stages/membership/etcd-maintenance";
import type { Operation } from "../stages/operation";
import { runOrSkipBeforeRemove, deregisterUnlessReused, removeK0sFromHost } from "./remove-worker";
import { concurrently, runOn, pipeline, step } from "./pipeline";
import type { Removal } from "./removal-checks";
import { drainInSlot } from "./drain";
import { drainAndRemove } from "./drain-and-remove";
import { clearUpgradeRecordIfDone } from "../stages/upgrade/progress";
import { rescueVolumes } from "./rescue-volumes";
import { rescuePolicyOf } from "../stages/workloads/overrides";
import { handOverManifests } from "../stages/manifests/hand-over-manifests";

/**
 * The remaining work of a controller's removal.
 * - `host` is undefined if the host is unreachable by SSH or not owned by this resource. Only the cluster is changed
 *   then.
 * - `resumedOperation` is the saved record of an interrupted operation that this removal continues.
 */
export interface ControllerRemoval
    extends
        Omit<Removal, "member" | "resumedOperation">,
        Pick<RemovePlan, "leaveMethod" | "member" | "etcdMember" | "controlNode" | "resumedOperation"> {}

/**
 * Drains a controller, removes it from etcd, deletes its Kubernetes objects and resets its host. `drainAndRemove` runs
 * `begin`, the drain, `leave` and `finish`, in that order.
 */
export const removeController = pipeline((operation: Operation, removal: ControllerRemoval) => {
    const { heldLock, inputs } = operation;
    const { host, member, node, steps } = removal;
    // An interrupted run may have removed the member already. The steps in `finish` must still run for that member.
    const alreadyRemovedId = findAlreadyRemovedMember(heldLock.unfinishedOperation, inputs, removal);
    const removedMemberId = member?.id ?? alreadyRemovedId;
    // Without access to the host, watch the kubelet's Lease to notice if the machine dies during the drain.
    const watch = host === undefined && node !== undefined ? KubeletWatch.createIfAlive(operation, node) : undefined;
    return step(drainAndRemove, removal, {
        begin: [
            step(runOrSkipBeforeRemove, removal),
            member && step(backUpBefore, "remove"),
            step(recordRemoval, host, buildOperationRecord(operation, removal.recordAs ?? "remove", removedMemberId)),
            runOn(host, step(handOverManifests, { isHealthy: member?.health === "healthy" })),
            deletesEtcdMemberFirst(removal) && step(deleteEtcdMemberIfPlanned, removal),
        ],
        shouldDrain: steps.order !== "leave-first" && node !== undefined && steps.drain,
        watch,
        // The host on which `hooks.beforeStop` runs. The hook is skipped if the member has already left.
        hostToStop: member && host,
        leave: step(leaveAndReset, removal, watch),
        finish: [
            step(verifyMembership, omitUndefined({ removed: member?.id })),
            removedMemberId !== undefined && [
                step(recordRemovedController, removedMemberId, host),
                warnOfStaleKubeProxy,
            ],
            // Remove the host from MkeConfig.
            step(deregisterUnlessReused, removal, { membershipChanged: removedMemberId !== undefined }),
            removedMemberId !== undefined && step(backUpAfter, "remove"),
        ],
    });
});

/**
 * True if the EtcdMember is deleted at the start: the plan requires that, or k0s has already marked the member as left.
 */
function deletesEtcdMemberFirst({ steps, member, etcdMember }: ControllerRemoval): boolean {
    return steps.order === "object-first" || (member === undefined && etcdMember?.joined === "False");
}

/** The irreversible part of the removal. */
const leaveAndReset = pipeline((operation: Operation, removal: ControllerRemoval, watch: KubeletWatch | undefined) => {
    const { clusterFacts, inputs } = operation;
    const { member, steps } = removal;
    // If the machine died during the drain, its k0s cannot leave etcd (safety.md 10). Remove the member through etcd's
    // API instead, and finish the drain afterwards.
    const hasDiedDuringDrain = watch?.hasStopped === true;
    // During an upgrade, remove the member through etcd's API, because k0s's leave protocol differs between versions
    // (observed.md 11).
    const mustRemoveById =
        hasDiedDuringDrain || clusterFacts.upgrade !== undefined || controllerVersions(clusterFacts).length > 1;
    return [
        // The cluster lock is a Lease. Extend it, because the API may be unavailable for renewals while the member
        // leaves. `tearDown` restores the normal duration.
        extendLockLease,
        member && [
            step(leaveEtcd, mustRemoveById ? { ...removal, leaveMethod: "member-remove" } : removal, member),
            step(verifyMemberLeft, member.id),
            // A controller that is removed through etcd's API cannot release k0s's leader election Leases. Delete them,
            // so that another controller takes over without waiting for them to expire.
            (mustRemoveById || removal.leaveMethod === "member-remove") &&
                step(releaseK0sLeadership, departedControllerOf(operation, removal)),
        ],
        steps.order === "leave-first" && step(waitForJoinedFalse, removal),
        requireLockHeld,
        // Also check `inputs.upgrade`: a failed join at a new version may have left an upgrade record in the cluster,
        // even though all controllers run the same version.
        (clusterFacts.upgrade ?? inputs.upgrade) && step(clearUpgradeRecordIfDone, member),
        // etcd has confirmed the removal, so the reset need not wait for k0s to update the EtcdMember.
        concurrently(
            !deletesEtcdMemberFirst(removal) && step(deleteEtcdMemberIfPlanned, removal),
            step(tearDown, removal, hasDiedDuringDrain || steps.order === "leave-first"),
        ),
    ];
});

/**
 * Removes the member from etcd. If `steps.leave` is "wait-left", the leave was already requested, so this only waits.
 * Otherwise `leaveMethod` selects how the member is removed:
 * - "spec-leave" sets `spec.leave` on the EtcdMember, and k0s removes the member.
 * - "member-remove" calls etcd's MemberRemove through another controller.
 */
const leaveEtcd = pipeline(
    (_: Operation, { host, etcdMember, steps, leaveMethod }: ControllerRemoval, member: Member) => [
        steps.leave === "wait-left" && step(waitForMemberToLeave, member),
        steps.leave === "leave" && [
            host && !member.learner && member.health === "healthy" && step(moveEtcdLeadership, host.target, member),
            leaveMethod === "spec-leave" && etcdMember !== undefined
                ? step(leaveBySpec, member, etcdMember)
                : step(leaveById, member, etcdMember),
        ],
    ],
);

/**
 * Stops k0s, deletes the Kubernetes objects that are named after the node, and resets the host. `shouldDrainNow` is
 * true if the drain was postponed ("leave-first") or was cut short because the machine died.
 */
const tearDown = pipeline((operation: Operation, removal: ControllerRemoval, shouldDrainNow: boolean) => {
    const { host, member, node, controlNode, etcdMember, steps } = removal;
    return [
        runOn(host, [verifySameEtcdCluster, stopDepartedController]),
        shortenLockLease,
        node && rescuePolicyOf(operation) && runOn(host, step(rescueVolumes, node)),
        shouldDrainNow && node && steps.drain && step(drainInSlot, { isUpdate: false }),
        requireLockHeld,
        node && step(deleteNode, node),
        controlNode && step(deleteControlNode, controlNode),
        step(deleteControllerLeases, departedControllerOf(operation, removal)),
        runOn(host, [
            // A controller that was renamed just before it left has a second set of objects under its other name.
            member && [step(verifyMemberLeft, member.id), step(deleteRenamedObjects, member, etcdMember)],
            // Before the reset, after which a retry would no longer own the host.
            moveBackups,
            () => operation.heldLock.assertHeld(),
            removeEtcdMaintenance,
            step(removeK0sFromHost, steps, () => requireLockHeld(operation)),
            logEtcdLeftovers,
        ]),
    ];
});

/**
 * Waits for the EtcdMember to report `Joined=False`, if the plan requires it. A timeout fails the removal with the host
 * unchanged.
 */
const waitForJoinedFalse = pipeline(
    (_: Operation, { etcdMember, steps, resumedOperation }: ControllerRemoval) =>
        etcdMember &&
        steps.leave === "wait-joined-false" &&
        resumedOperation === undefined &&
        step(waitUntilMarkedLeft, etcdMember),
);

/** Deletes the EtcdMember, if the plan requires it. */
const deleteEtcdMemberIfPlanned = pipeline((_: Operation, removal: ControllerRemoval) => {
    const { etcdMember, steps } = removal;
    if (etcdMember === undefined || !steps.deleteObject) return [];
    return [steps.order === "object-first" && step(waitForJoinedFalse, removal), step(deleteEtcdMember, etcdMember)];
});

/** Collects the member ID and the names by which the removed controller's leftover Leases are found. */
function departedControllerOf(
    { nodeName }: Operation,
    { host, member, etcdMember, controlNode }: ControllerRemoval,
): DepartedController {
    const names = [nodeName, host?.hostFacts.hostName, etcdMember?.name, controlNode?.name];
    return { memberId: member?.id, etcdMember, names: names.filter((name) => name !== undefined) };
}
