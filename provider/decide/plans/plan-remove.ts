import type { Member } from "../../model/cluster";
import type { OperationRecord } from "../../model/host";
import { nodeKindOf } from "../../model/inputs";
import { refuseUnconfirmedKubeletRoot } from "../host/directories";
import { hasHeartbeat, type NodeLiveness, assessLiveness } from "../state/liveness";
import { describeMember } from "../state/cluster-health";
import { isProviderRequestedLeave, type VerdictReport } from "../state/etcd-verdict";
import { checkHostOwnership } from "../state/identity";
import { canReachOriginalHost, findTargetNode, removalTargetAddresses } from "../state/removal-target";
import { isForeignClusterScenario } from "../state/scenario";
import { refuseUnverifiedEtcd } from "../state/unresponsive-etcd";
import { isMemberOfOtherMachine } from "../state/reused-address";
import { refuseUnreachable, wasLostInRestore } from "../state/unreachable";
import { isOwnMember } from "../state/member-ownership";
import { lookUpMatrixCell, type RemoveSteps } from "../tables/matrix";
import { runningNodeRemovalOrder } from "../tables/matrix-steps";
import { type RemovalOutline, buildRemovePlan } from "./removal-outline";
import { checkOwnershipForRemoval } from "./removal-ownership";
import {
    describeMemberHealth,
    describeRefusedCell,
    interruptedOperation,
    isRemovalOfMember,
    type NodeClassification,
    classifyNode,
    refusalForMatrixCell,
    refuseUnlistedMember,
    refuseWrongHost,
    toMemberRemoval,
    runbookTopicForCell,
    verdictOf,
    isInRecordedBaseline,
} from "./plan-common";
import type { AddSituation, SkipDeletePlan, RemovalSituation, RemovePlan } from "./plan-types";
import { mayRemove } from "./quorum";
import { DELETE_ORDER_ADVICE, type Refusal, refuse } from "./refusal";
import { apiAccessAfterRemoval, strandedWorkers } from "./stranded-workers";

/**
 * Plans a removal, or refuses it. The host's state (scenario) and its etcd membership (verdict) select a cell of the
 * decision table in docs/node-matrix.md. If that cell refuses, an interrupted operation that explains the state is
 * resumed instead. Ownership, machine, role and etcd cluster are checked first; quorum and the workers' API access
 * last.
 */
export function planRemove(situation: RemovalSituation): RemovePlan | SkipDeletePlan | Refusal {
    const ownershipOutcome = checkOwnershipForRemoval(situation, findTargetNode(situation));
    if (ownershipOutcome !== undefined) return ownershipOutcome;
    const planOutline = canReachOriginalHost(situation)
        ? outlineWithHostAccess(situation)
        : outlineClusterOnlyRemoval(situation);
    if ("what" in planOutline) return planOutline;
    return (
        refuseQuorumRisk(situation, planOutline) ??
        refuseStrandingWorkers(situation, planOutline) ??
        buildRemovePlan(situation, planOutline)
    );
}

function outlineWithHostAccess(situation: RemovalSituation & AddSituation): RemovalOutline | Refusal {
    const hostRefusal = refuseWrongHost(situation);
    if (hostRefusal !== undefined) return hostRefusal;
    const classification = classifyNode(situation);
    if (!("scenario" in classification)) return classification;
    const planOutline = refuseUnlistedMember(situation, classification) ?? chooseOutline(situation, classification);
    if ("what" in planOutline) return planOutline;
    const checkedOutline =
        refuseLeaveOfUnownedMember(situation, planOutline) ??
        skipResetIfEtcdUnverified(situation, skipHostUnlessOwned(situation, planOutline));
    return "what" in checkedOutline ? checkedOutline : refuseUnsafeCleanup(situation, checkedOutline);
}

function refuseLeaveOfUnownedMember(situation: AddSituation, { steps, verdict }: RemovalOutline): Refusal | undefined {
    if (steps.leave === "none" || verdict?.member === undefined) return undefined;
    return refuseUnownedMember(situation, verdict.member, verdict.evidence);
}

/** The final check of the directories' content before they are emptied (safety.md 15). */
function refuseUnsafeCleanup({ host }: AddSituation, planOutline: RemovalOutline): RemovalOutline | Refusal {
    const cleansHost = planOutline.touchesHost && planOutline.steps.hostCleanup !== "none";
    return (cleansHost ? refuseUnconfirmedKubeletRoot(host) : undefined) ?? planOutline;
}

function chooseOutline(
    situation: RemovalSituation & AddSituation,
    classification: NodeClassification,
): RemovalOutline | Refusal {
    const { scenario, verdict } = classification;
    const cell = lookUpMatrixCell(scenario.scenario, verdict?.verdict, nodeKindOf(situation.role), "remove");
    const record = interruptedOperation(situation);
    const baseOutline = { classification, verdict, touchesHost: true, notes: [] };
    if (cell.action.kind === "remove")
        return resumeRequestedLeave({ ...baseOutline, steps: cell.action.steps }, record);
    const resumed = record === undefined ? undefined : planResumption(situation, classification, record);
    if (resumed !== undefined && record !== undefined) return { ...baseOutline, ...resumed, resumes: record };
    return refusalForMatrixCell(cell, classification);
}

/**
 * Adjusts the plan if an interrupted removal has already asked k0s to take the member out of etcd. Instead of waiting
 * for k0s again, the plan removes the member by ID (safety.md 11), and eventually deletes the EtcdMember if k0s never
 * updates it. This applies only if the EtcdMember's annotation shows that pulumi-mke requested the leave. If another
 * client requested it, every retry waits for k0s.
 */
function resumeRequestedLeave(planOutline: RemovalOutline, record: OperationRecord | undefined): RemovalOutline {
    const { steps, verdict } = planOutline;
    const { object } = verdict ?? {};
    if (record === undefined || object === undefined || !isProviderRequestedLeave(object)) return planOutline;
    if (!isRemovalOfMember(record, object.memberId)) return planOutline;
    if (steps.leave === "wait-left") return { ...planOutline, steps: { ...steps, leave: "leave" }, resumes: record };
    return steps.leave === "wait-joined-false" ? { ...planOutline, resumes: record } : planOutline;
}

/** Continues from the state that an interrupted operation left. Undefined if the record does not explain that state. */
function planResumption(
    situation: RemovalSituation,
    { scenario, verdict: classifiedVerdict }: NodeClassification,
    record: OperationRecord,
): Pick<RemovalOutline, "steps" | "verdict"> | undefined {
    if (isForeignClusterScenario(scenario.scenario)) return undefined;
    const baseSteps = { drain: false, deleteNode: true, hostCleanup: "reset", order: "leave-first" } as const;
    if (situation.role === "worker") {
        return { verdict: undefined, steps: { ...baseSteps, leave: "none", deleteObject: false } };
    }
    // A host without a readable CA (scenario 9) has no verdict yet, but an interrupted operation may have left a
    // member.
    const verdict = classifiedVerdict ?? verdictOf(situation);
    const etcdSteps = remainingEtcdSteps(record, verdict);
    return etcdSteps === undefined ? undefined : { verdict, steps: { ...baseSteps, ...etcdSteps } };
}

/** Nothing is written to a machine that this resource does not own (safety.md 4). */
function skipHostUnlessOwned({ host, state, cluster }: AddSituation, planOutline: RemovalOutline): RemovalOutline {
    const { isOwned, why } = checkHostOwnership(host, state, cluster.helper);
    if (isOwned || planOutline.steps.hostCleanup === "none") return { ...planOutline, touchesHost: isOwned };
    return skipHostSteps(planOutline, `${host.address} is neither stopped nor reset: ${why}`);
}

/**
 * If the host's etcd may hold the data of a separate cluster, the plan still removes the node's member from this
 * cluster, but does not reset the host. A later run completes the removal once k0s has been stopped on the host. Until
 * then the Node is kept too, because its kubelet is running.
 */
function skipResetIfEtcdUnverified(situation: AddSituation, planOutline: RemovalOutline): RemovalOutline | Refusal {
    const member = planOutline.verdict?.member;
    const resetRefusal = planOutline.steps.hostCleanup === "none" ? undefined : refuseUnverifiedEtcd(situation, member);
    if (resetRefusal === undefined) return planOutline;
    if (member === undefined) return resetRefusal;
    const { steps, ...rest } = skipHostSteps(
        planOutline,
        `${situation.host.address} is not reset: ${resetRefusal.what}`,
    );
    return { ...rest, steps: { ...steps, deleteNode: false }, resetRefusal };
}

function skipHostSteps(planOutline: RemovalOutline, note: string): RemovalOutline {
    return {
        ...planOutline,
        steps: { ...planOutline.steps, hostCleanup: "none" },
        touchesHost: false,
        notes: [...planOutline.notes, note],
    };
}

/** Plans a removal from the cluster only, without access to the host. */
function outlineClusterOnlyRemoval(situation: RemovalSituation): RemovalOutline | Refusal {
    const { host, role, cluster } = situation;
    // Another machine may have the address now, and its facts do not apply to the original node.
    const clusterOnly = { ...situation, host: undefined };
    const verdict = verdictOf(clusterOnly);
    const foreignMemberRefusal = refuseForeignMember(situation, verdict);
    const member = role === "worker" || foreignMemberRefusal !== undefined ? undefined : verdict.member;
    const liveness = assessLiveness({ node: findTargetNode(clusterOnly), member }, cluster);
    // A host that was declared gone during a restore needs no further permission to be removed. That does not extend to
    // a node that has since joined at its address, which would have a member or a Node.
    const isDeclaredGone =
        verdict.member === undefined && findTargetNode(clusterOnly) === undefined && wasLostInRestore(situation);
    const planOutline =
        (isDeclaredGone ? undefined : refuseUnreachable(situation, liveness)) ??
        foreignMemberRefusal ??
        chooseClusterOnlyOutline(clusterOnly, verdict, liveness);
    if ("what" in planOutline) return planOutline;
    const why =
        host === undefined
            ? "the host is unreachable"
            : `${host.address} is now a different machine (${host.machineId})`;
    return skipHostSteps(planOutline, `${why}: removing the node from the cluster without resetting the host`);
}

/** Refuses if it is unclear whose etcd member this is, because another node may have taken over the address. */
function refuseForeignMember(situation: RemovalSituation, { member, evidence }: VerdictReport): Refusal | undefined {
    if (member === undefined) return refuseSameNameMember(situation);
    if (situation.role !== "worker") return refuseUnownedMember(situation, member, evidence);
    const belongsToOtherMachine = isMemberOfOtherMachine(member, situation);
    return belongsToOtherMachine
        ? undefined
        : refuse("the resource is a worker, the host is not", evidence, "wrong-role");
}

/**
 * Refuses if the state has no member ID and etcd lists a member with the node's name. Earlier releases stored no ID if
 * `host` differed from the peer address. The name does not prove ownership (safety.md 5), but continuing could leave
 * the member behind.
 */
function refuseSameNameMember({ role, state, cluster, nodeName }: RemovalSituation): Refusal | undefined {
    if (role === "worker" || state?.memberId !== undefined) return undefined;
    const sameNameMember = cluster.members.find(({ name }) => name.toLowerCase() === nodeName);
    if (sameNameMember === undefined) return undefined;
    const what = `etcd lists ${describeMember(sameNameMember)}, which may belong to this node: state has no member ID`;
    const advice =
        "If the machine is reachable, run `pulumi refresh` to record its member ID. If it is gone for " +
        "good, remove the member as described in the runbook, then run again.";
    return { ...refuse(what, [], "ghost-member"), advice };
}

function refuseUnownedMember(
    situation: RemovalSituation,
    member: Member,
    evidence: readonly string[],
): Refusal | undefined {
    if (isOwnMember(member, situation)) return undefined;
    const what = `the etcd member at ${situation.peerAddress} cannot be confirmed to belong to this node`;
    const advice =
        "If the member belongs to another controller, this node no longer exists: remove the resource with " +
        "`pulumi state delete`. If it belongs to this node, remove the member as described in the runbook, " +
        "then run again.";
    return { ...refuse(what, evidence, "ghost-member"), advice };
}

/**
 * Treats an unreachable host as a broken but registered node (scenario 6), without the steps on the host. A node that
 * is still alive is drained before it leaves etcd, because leaving stops its kubelet and its pods (safety.md 4).
 */
function chooseClusterOnlyOutline(
    situation: RemovalSituation,
    verdict: VerdictReport,
    { livenessState }: NodeLiveness,
): RemovalOutline | Refusal {
    const cell = lookUpMatrixCell(6, verdict.verdict, nodeKindOf(situation.role), "remove");
    const record = interruptedOperation(situation);
    const controllerVerdict = situation.role === "worker" ? undefined : verdict;
    const planOutline = { classification: undefined, verdict: controllerVerdict, touchesHost: false, notes: [] };
    if (cell.action.kind === "remove") {
        const node = findTargetNode(situation);
        const drain = node !== undefined && (node.ready || hasHeartbeat(node, situation.cluster));
        const { steps } = cell.action;
        const order = livenessState === "alive" ? runningNodeRemovalOrder(steps) : steps.order;
        return resumeRequestedLeave({ ...planOutline, steps: { ...steps, drain, order } }, record);
    }
    const etcdSteps = record === undefined ? undefined : remainingEtcdSteps(record, verdict);
    if (etcdSteps !== undefined && record !== undefined) {
        const steps = {
            ...etcdSteps,
            drain: false,
            deleteNode: true,
            hostCleanup: "none",
            order: "leave-first",
        } as const;
        return { ...planOutline, steps, resumes: record };
    }
    const what = `${verdict.verdict}: ${describeRefusedCell(cell)}`;
    return refuse(what, verdict.evidence, runbookTopicForCell(cell), verdict.isTransientState === true);
}

function refuseQuorumRisk(situation: RemovalSituation, { steps, verdict }: RemovalOutline): Refusal | undefined {
    const member = verdict?.member;
    if (steps.leave !== "leave" || member === undefined) return undefined;
    const { members } = situation.cluster;
    const permission = mayRemove(toMemberRemoval(member, members, situation.inputs.minControllers));
    if (permission.ok) return undefined;
    const what = `${describeMember(member)} cannot be removed: ${permission.why}`;
    const { advice } = permission;
    const refusal = { ...refuse(what, members.map(describeMemberHealth), "quorum"), advice };
    return permission.isLimit ? { ...refusal, isDefinitive: true } : refusal;
}

function refuseStrandingWorkers(situation: RemovalSituation, { verdict }: RemovalOutline): Refusal | undefined {
    const { inputs, cluster, peerAddress } = situation;
    // Removing a controller that is already dead or gone cannot strand a worker.
    if (verdict?.member?.health !== "healthy" || inputs.allowStrandedWorkers) return undefined;
    const fixedAddresses = [peerAddress, inputs.host ?? peerAddress, ...verdict.member.peerHosts];
    const stranded = strandedWorkers(
        cluster,
        removalTargetAddresses(situation),
        apiAccessAfterRemoval(fixedAddresses, situation),
        fixedAddresses,
    );
    if (stranded.length === 0) return undefined;
    return {
        ...refuse("workers would lose API access if this controller were removed", stranded, "stranded-workers"),
        // Other operations of this run may soon annotate or remove these workers.
        mayResolveInRun: true,
        advice: DELETE_ORDER_ADVICE,
    };
}

/** The remaining etcd steps, if the operation's record accounts for the existing member and EtcdMember. */
function remainingEtcdSteps(
    record: OperationRecord,
    { verdict, member, object }: VerdictReport,
): Pick<RemoveSteps, "leave" | "deleteObject"> | undefined {
    if (member !== undefined) {
        const wasAddedByOperation = record.kind !== "remove" && !isInRecordedBaseline(record, member);
        const belongsToOperation = isRemovalOfMember(record, member.id) || wasAddedByOperation;
        return belongsToOperation ? { leave: "leave", deleteObject: true } : undefined;
    }
    if (object !== undefined) {
        return isRemovalOfMember(record, object.memberId) ? { leave: "none", deleteObject: true } : undefined;
    }
    return verdict === "VerdictClean" ? { leave: "none", deleteObject: false } : undefined;
}
