import { exemptFromHealth, finishedLeave } from "../decide/plans/finish-removal";
import type { RemovePlan } from "../decide/plans/plan";
import { bothEnd } from "../basics/both-end";
import { defined } from "../basics/defined";
import type { Member } from "../model/cluster";
import { requireStableCluster, verifyMembership } from "../stages/checks/check-cluster";
import { warnOfStaleKubeProxy } from "../stages/checks/load-balancing";
import { proveSameEtcd } from "../stages/checks/same-etcd";
import {
    deleteControllerLeases,
    deleteControlNode,
    deleteEtcdMember,
    deleteRenamed,
    waitUntilMarkedLeft,
} from "../stages/membership/delete-objects";
import { deleteNode } from "../stages/node/delete-node";
import { KubeletWatch } from "../stages/node/kubelet-watch";
import { tellEtcdLeftovers } from "../stages/files/configuration-notes";
import { leaveById, leaveBySpec, moveLeadership, proveLeft, waitUntilLeft } from "../stages/membership/leave-etcd";
import { proveLock, shortenLock, stretchLock } from "../stages/prove-lock";
import { recordRemoved } from "../stages/membership/record-removed";
import { stopLeaver } from "../stages/service/reset-host";
import { backUpAfter, backUpBefore } from "../stages/membership/backup";
import { recordOf, recordRemoval } from "../stages/record-operation";
import { checkVersions } from "../stages/checks/check-versions";
import { removeEtcdMaintenance } from "../stages/membership/etcd-maintenance";
import type { Operation } from "../stages/operation";
import { beforeRemoval, deregister, drain, resetMachine, type WorkerRemoval } from "./remove-worker";

/** What of a controller is left to remove: decided by the matrix, found in the facts. */
export interface ControllerRemoval
    extends WorkerRemoval, Pick<RemovePlan, "howToLeave" | "member" | "object" | "controlNode" | "resumes"> {}

/**
 * Takes one controller out: drained, out of etcd as a survivor sees it, its records deleted, its machine reset. Drain comes
 * before the leave, because the kubelet ends with it (observed.md 2); only broken hosts follow the other order.
 */
export async function removeController(operation: Operation, removal: ControllerRemoval): Promise<void> {
    const { held, inputs, nodeName, clusterFacts } = operation;
    const { host, member, steps } = removal;
    const finished = finishedLeave(held.found, inputs, removal);
    await checkVersions(operation);
    // What is left of one whose member went in an earlier run changes no membership any more: it waits for nobody.
    if (finished === undefined) {
        await requireStableCluster(operation, exemptFromHealth(clusterFacts, nodeName, member));
    }
    await beforeRemoval(operation, removal);
    if (member !== undefined) await backUpBefore(operation, "remove");
    await recordRemoval(operation, host, recordOf(operation, removal.recordAs ?? "remove", member?.id ?? finished));

    const isObjectFirst = steps.order === "object-first" || isMarkedLeft(removal);
    if (isObjectFirst) await deleteObject(operation, removal);
    const hasEnded = steps.order !== "leave-first" && (await endsInDrain(operation, removal));
    await stretchLock(operation);
    // One that has ended meanwhile cannot take itself out (safety.md 10).
    await leaveEtcd(operation, hasEnded ? { ...removal, howToLeave: "member-remove" } : removal);
    if (member !== undefined) await proveLeft(operation, member.id);
    if (steps.order === "leave-first") await waitUntilMarked(operation, removal);
    await proveLock(operation);
    // k0s marks the object when it gets to it; etcd has spoken, and the machine waits for nobody.
    await bothEnd(
        isObjectFirst ? undefined : deleteObject(operation, removal),
        takeDown(operation, removal, hasEnded || steps.order === "leave-first"),
    );
    await verifyMembership(operation, defined({ removed: member?.id }));
    const gone = member?.id ?? finished;
    if (gone !== undefined) await recordRemoved(operation, gone, host);
    const membershipChanged = gone !== undefined;
    if (membershipChanged) await warnOfStaleKubeProxy(operation);
    await deregister(operation, removal, membershipChanged);
    if (membershipChanged) await backUpAfter(operation, "remove");
}

/** Then there is nothing to wait for, and it goes where the matrix has it. */
function isMarkedLeft({ member, object }: ControllerRemoval): boolean {
    return member === undefined && object?.joined === "False";
}

/** What there is beside etcd: k0s, the records that go by the node's name, the machine. */
async function takeDown(operation: Operation, removal: ControllerRemoval, drainsNow: boolean): Promise<void> {
    const { host, member, steps } = removal;
    if (host !== undefined) {
        await proveSameEtcd(host);
        await stopLeaver(host);
    }
    await shortenLock(operation);
    if (drainsNow) await drainIfAsked(operation, removal);
    await deleteRecords(operation, removal);
    if (host === undefined) return;
    if (member !== undefined) {
        await proveLeft(operation, member.id);
        await deleteRenamed(operation, member, removal.object);
    }
    await operation.held.prove();
    await removeEtcdMaintenance(host);
    await resetMachine(host, steps, () => proveLock(operation));
    tellEtcdLeftovers(operation);
}

/** Where the matrix says to wait for the object, the wait failing is the removal failing, with the host as it was. */
async function waitUntilMarked(operation: Operation, { object, steps, resumes }: ControllerRemoval): Promise<void> {
    if (object === undefined || steps.leave !== "wait-joined-false" || resumes !== undefined) return;
    await waitUntilMarkedLeft(operation, object);
}

async function deleteObject(operation: Operation, removal: ControllerRemoval): Promise<void> {
    const { object, steps } = removal;
    if (object === undefined || !steps.deleteObject) return;
    if (steps.order === "object-first") await waitUntilMarked(operation, removal);
    await deleteEtcdMember(operation, object);
}

async function drainIfAsked(
    operation: Operation,
    { node, steps }: ControllerRemoval,
    watch?: KubeletWatch,
): Promise<void> {
    if (node !== undefined && steps.drain) await drain(operation, watch);
}

/** True where nobody reaches the host and its kubelet ends meanwhile: the rest of the drain follows the leave then. */
async function endsInDrain(operation: Operation, removal: ControllerRemoval): Promise<boolean> {
    const { host, node } = removal;
    const watch = host === undefined && node !== undefined ? KubeletWatch.of(operation, node) : undefined;
    await drainIfAsked(operation, removal, watch);
    return watch?.hasEnded === true;
}

async function leaveEtcd(operation: Operation, removal: ControllerRemoval): Promise<void> {
    const { member, object, steps, howToLeave } = removal;
    if (member === undefined) return;
    if (steps.leave === "wait-left") return waitUntilLeft(operation, member);
    if (steps.leave !== "leave") return;
    await moveLeadershipAway(operation, removal, member);
    if (howToLeave === "spec-leave" && object !== undefined) await leaveBySpec(operation, member, object);
    else await leaveById(operation, member, object);
}

async function moveLeadershipAway(operation: Operation, { host }: ControllerRemoval, member: Member): Promise<void> {
    if (host === undefined || member.learner || member.health !== "healthy") return;
    await moveLeadership(operation, host.target, member);
}

async function deleteRecords(operation: Operation, removal: ControllerRemoval): Promise<void> {
    const { node, controlNode, member, object } = removal;
    await proveLock(operation);
    if (node !== undefined) await deleteNode(operation, node);
    if (controlNode !== undefined) await deleteControlNode(operation, controlNode);
    await deleteControllerLeases(operation, { memberId: member?.id, object, names: namesOf(operation, removal) });
}

/** All by which its k0s may have gone. */
function namesOf({ nodeName }: Operation, { host, object, controlNode }: ControllerRemoval): string[] {
    return [nodeName, host?.hostFacts.hostName, object?.name, controlNode?.name].filter((name) => name !== undefined);
}
