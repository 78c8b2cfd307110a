import { finishedLeave } from "../decide/plans/finish-removal";
import type { RemovePlan } from "../decide/plans/plan";
import { defined } from "../basics/defined";
import type { DepartedController } from "../decide/state/controller-lease";
import type { Member } from "../model/cluster";
import { verifyMembership } from "../stages/checks/check-cluster";
import { warnOfStaleKubeProxy } from "../stages/checks/load-balancing";
import { verifySameEtcdCluster } from "../stages/checks/same-etcd";
import {
    deleteControllerLeases,
    deleteControlNode,
    deleteEtcdMember,
    deleteRenamed,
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
    waitUntilLeft,
} from "../stages/membership/leave-etcd";
import { requireLockHeld, shortenLock, lengthenLock } from "../stages/prove-lock";
import { recordRemoved } from "../stages/membership/record-removed";
import { stopDepartedController } from "../stages/service/reset-host";
import { backUpAfter, backUpBefore } from "../stages/membership/backup";
import { recordOf, recordRemoval } from "../stages/record-operation";
import { removeEtcdMaintenance } from "../stages/membership/etcd-maintenance";
import type { Operation } from "../stages/operation";
import { beforeRemoval, deregister, resetMachine } from "./remove-worker";
import { concurrently, on, pipeline, step } from "./pipeline";
import type { Removal } from "./before-remove";
import { drainInSlot } from "./drain";
import { handOver } from "./hand-over";
import { releaseUpgradeRecord } from "../stages/upgrade/progress";

/**
 * The remaining work of a controller's removal. `member` is its etcd member, and `object` is k0s's EtcdMember resource
 * for it.
 */
export interface ControllerRemoval
    extends
        Omit<Removal, "member" | "resumes">,
        Pick<RemovePlan, "howToLeave" | "member" | "object" | "controlNode" | "resumes"> {}

/**
 * Drains a controller, removes it from etcd, deletes its Kubernetes objects and resets its host. The drain comes first
 * because leaving etcd stops the kubelet (observed.md 2). Only a broken controller leaves etcd before it is drained.
 */
export const removeController = pipeline((operation: Operation, removal: ControllerRemoval) => {
    const { held, inputs } = operation;
    const { host, member, node, steps } = removal;
    const finished = finishedLeave(held.found, inputs, removal);
    const gone = member?.id ?? finished;
    const watch = host === undefined && node !== undefined ? KubeletWatch.of(operation, node) : undefined;
    // `handOver` runs these steps around the drain, which hands the node's workloads over to other nodes.
    return step(handOver, removal, {
        begin: [
            step(beforeRemoval, removal),
            member && step(backUpBefore, "remove"),
            step(recordRemoval, host, recordOf(operation, removal.recordAs ?? "remove", gone)),
            isObjectFirst(removal) && step(deleteObject, removal),
        ],
        drains: steps.order !== "leave-first" && node !== undefined && steps.drain,
        watch,
        stops: member && host,
        leave: step(leaveAndReset, removal, watch),
        finish: [
            step(verifyMembership, defined({ removed: member?.id })),
            gone !== undefined && [step(recordRemoved, gone, host), warnOfStaleKubeProxy],
            step(deregister, removal, gone !== undefined),
            gone !== undefined && step(backUpAfter, "remove"),
        ],
    });
});

/**
 * True if the EtcdMember is deleted at the start: the plan requires that, or k0s has already marked the member as left.
 */
function isObjectFirst({ steps, member, object }: ControllerRemoval): boolean {
    return steps.order === "object-first" || (member === undefined && object?.joined === "False");
}

const leaveAndReset = pipeline((operation: Operation, removal: ControllerRemoval, watch: KubeletWatch | undefined) => {
    const { clusterFacts, inputs } = operation;
    const { member, steps } = removal;
    // If an unreachable host died during the drain, its k0s cannot leave etcd (safety.md 10). Remove the member through
    // etcd's API instead, and finish the drain afterwards.
    const hasDied = watch?.hasEnded === true;
    // During an upgrade, remove the member through etcd's API, because k0s's leave protocol differs between versions
    // (observed.md 11).
    const byId = hasDied || clusterFacts.upgrade !== undefined;
    return [
        lengthenLock,
        member && [
            step(leaveEtcd, byId ? { ...removal, howToLeave: "member-remove" } : removal, member),
            step(verifyMemberLeft, member.id),
            (byId || removal.howToLeave === "member-remove") &&
                step(releaseLeadership, departedControllerOf(operation, removal)),
        ],
        steps.order === "leave-first" && step(waitUntilMarked, removal),
        requireLockHeld,
        // Also check `inputs.upgrade`: a failed join at a new version may have left an upgrade record in the cluster,
        // even though all controllers run the same version.
        (clusterFacts.upgrade ?? inputs.upgrade) && step(releaseUpgradeRecord, member),
        // etcd has confirmed the removal, so the reset need not wait for k0s to update the EtcdMember.
        concurrently(
            !isObjectFirst(removal) && step(deleteObject, removal),
            step(tearDown, removal, hasDied || steps.order === "leave-first"),
        ),
    ];
});

const leaveEtcd = pipeline((_: Operation, { host, object, steps, howToLeave }: ControllerRemoval, member: Member) => [
    steps.leave === "wait-left" && step(waitUntilLeft, member),
    steps.leave === "leave" && [
        host && !member.learner && member.health === "healthy" && step(moveLeadership, host.target, member),
        howToLeave === "spec-leave" && object !== undefined
            ? step(leaveBySpec, member, object)
            : step(leaveById, member, object),
    ],
]);

/** Stops k0s, deletes the Kubernetes objects that are named after the node, and resets the host. */
const tearDown = pipeline((operation: Operation, removal: ControllerRemoval, drainsNow: boolean) => {
    const { host, member, node, controlNode, object, steps } = removal;
    return [
        on(host, [verifySameEtcdCluster, stopDepartedController]),
        shortenLock,
        drainsNow && node && steps.drain && step(drainInSlot, {}),
        requireLockHeld,
        node && step(deleteNode, node),
        controlNode && step(deleteControlNode, controlNode),
        step(deleteControllerLeases, departedControllerOf(operation, removal)),
        on(host, [
            member && [step(verifyMemberLeft, member.id), step(deleteRenamed, member, object)],
            () => operation.held.assertHeld(),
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
const waitUntilMarked = pipeline(
    (_: Operation, { object, steps, resumes }: ControllerRemoval) =>
        object && steps.leave === "wait-joined-false" && resumes === undefined && step(waitUntilMarkedLeft, object),
);

const deleteObject = pipeline((_: Operation, removal: ControllerRemoval) => {
    const { object, steps } = removal;
    if (object === undefined || !steps.deleteObject) return [];
    return [steps.order === "object-first" && step(waitUntilMarked, removal), step(deleteEtcdMember, object)];
});

function departedControllerOf(
    { nodeName }: Operation,
    { host, member, object, controlNode }: ControllerRemoval,
): DepartedController {
    const names = [nodeName, host?.hostFacts.hostName, object?.name, controlNode?.name];
    return { memberId: member?.id, object, names: names.filter((name) => name !== undefined) };
}
