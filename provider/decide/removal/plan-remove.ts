/**
 * Decides which steps remove a node safely: drain it, take it out of etcd, delete its Node, reset its host. The node
 * may be healthy, broken, unreachable or half removed, so the steps depend on its observed state (the "situation").
 *
 * - The "scenario" is a number that classifies the host's state.
 * - The "verdict" classifies the node's etcd membership. `verdict.member` is the entry in etcd's member list, and
 *   `verdict.object` is k0s's EtcdMember custom resource. Either can exist without the other.
 * - Scenario and verdict select a "cell" of the decision table in node-matrix.md. A cell lists steps or refuses.
 * - A "record" is what an operation saves before its first change, so that a later run can finish or undo the work.
 * - An "outline" is a draft plan that has not yet passed all safety checks.
 *
 * Each `refuse…` function returns a `Refusal`, or undefined if its check passes. `"what" in x` tests for a `Refusal`.
 */
import { adviceText } from "../../basics/errors";
import type { Member } from "../../model/cluster";
import type { OperationRecord } from "../../model/host";
import { nodeKindOf } from "../../model/inputs";
import { refuseUnconfirmedKubeletRoot } from "../host/directories";
import { hasHeartbeat, type NodeLiveness, assessLiveness } from "../dead-nodes/liveness";
import { describeMember } from "../health/cluster-health";
import { isProviderRequestedLeave, type VerdictReport } from "../etcd/etcd-verdict";
import { checkHostOwnership } from "../identity/identity";
import { findStoredMember, READOPT_ADVICE } from "../identity/new-machine-id";
import { canReachOriginalHost, findTargetNode, removalTargetAddresses } from "./removal-target";
import { isForeignClusterScenario } from "../identity/scenario";
import { refuseUnverifiedEtcd } from "../etcd/unresponsive-etcd";
import { hasLeftItsAddress, isMemberOfOtherMachine } from "./reused-address";
import { refuseUnreachable, wasLostInRestore } from "../dead-nodes/unreachable";
import { isOwnMember } from "../etcd/member-ownership";
import { lookUpMatrixCell, type RemoveSteps } from "../tables/matrix";
import { runningNodeRemovalOrder } from "../tables/matrix-steps";
import { type RemovalOutline, buildRemovePlan } from "./removal-outline";
import { checkOwnershipForRemoval } from "./removal-ownership";
import {
    classifyCell,
    describeMemberHealth,
    describeRefusedCell,
    interruptedMembershipChange,
    isRemovalOfMember,
    type NodeClassification,
    classifyNode,
    refusalForMatrixCell,
    refuseUnlistedMember,
    refuseWrongHost,
    toMemberRemoval,
    verdictOf,
    wasMemberBeforeOperation,
} from "../plans/plan-common";
import type { ReachableSituation, SkipDeletePlan, RemovalSituation, RemovePlan } from "../plans/plan-types";
import { mayRemove } from "../etcd/quorum";
import { DELETE_ORDER_ADVICE, type Refusal, refuse } from "../plans/refusal";
import { apiAccessAfterRemoval, findStrandedWorkers } from "../api-access/stranded-workers";

/** Plans a removal, or refuses it. Changes nothing. */
export function planRemove(situation: RemovalSituation): RemovePlan | SkipDeletePlan | Refusal {
    const ownershipOutcome = checkOwnershipForRemoval(situation, findTargetNode(situation));
    if (ownershipOutcome !== undefined) return ownershipOutcome;
    if (hasLeftItsAddress(situation)) {
        const why = "it has already left the cluster, and another controller has its address now";
        return { kind: "leave-alone", why, shouldRecheck: false };
    }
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

/** Drafts the removal of a node whose host is reachable, so that `situation.host` is defined. */
function outlineWithHostAccess(situation: RemovalSituation & ReachableSituation): RemovalOutline | Refusal {
    const classification = refuseWrongHost(situation) ?? classifyNode(situation);
    if (!("scenario" in classification)) return classification;
    const planOutline = refuseUnlistedMember(situation, classification) ?? chooseOutline(situation, classification);
    if ("what" in planOutline) return planOutline;
    const checkedOutline =
        refuseLeaveOfUnownedMember(situation, planOutline) ??
        skipResetIfEtcdUnverified(situation, skipHostUnlessOwned(situation, planOutline));
    return "what" in checkedOutline ? checkedOutline : checkHostCleanup(situation, checkedOutline);
}

function refuseLeaveOfUnownedMember(
    situation: ReachableSituation,
    { steps, verdict }: RemovalOutline,
): Refusal | undefined {
    if (steps.leave === "none" || verdict?.member === undefined) return undefined;
    return refuseUnownedMember(situation, verdict.member, verdict.evidence);
}

/**
 * Refuses to empty a kubelet directory that may hold another application's files (safety.md 15). Otherwise returns the
 * outline unchanged.
 */
function checkHostCleanup({ host }: ReachableSituation, planOutline: RemovalOutline): RemovalOutline | Refusal {
    const cleansHost = planOutline.touchesHost && planOutline.steps.hostCleanup !== "none";
    return (cleansHost ? refuseUnconfirmedKubeletRoot(host) : undefined) ?? planOutline;
}

/**
 * Takes the steps from the decision table. The table refuses inconsistent states, but an interrupted operation may have
 * caused the inconsistency. If that operation's record explains the state, the removal proceeds anyway.
 */
function chooseOutline(
    situation: RemovalSituation & ReachableSituation,
    classification: NodeClassification,
): RemovalOutline | Refusal {
    const { scenario, verdict } = classification;
    const cell = lookUpMatrixCell(scenario.scenario, verdict?.verdict, nodeKindOf(situation.role), "remove");
    const record = interruptedMembershipChange(situation);
    const baseOutline = { classification, verdict, touchesHost: true, notes: [] };
    if (cell.action.kind === "remove")
        return resumeRequestedLeave({ ...baseOutline, steps: cell.action.steps }, record);
    const resumed = record === undefined ? undefined : planResumption(situation, classification, record);
    if (resumed !== undefined && record !== undefined) return { ...baseOutline, ...resumed, resumedOperation: record };
    return refusalForMatrixCell(cell, classification);
}

/**
 * Keeps a retried removal from waiting forever for k0s (safety.md 11).
 *
 * A removal normally sets `spec.leave` on the EtcdMember, and waits for k0s to remove the member. If an interrupted
 * removal has already made that request, the retry stops relying on k0s. The EtcdMember's annotation must show that
 * pulumi-mke made the request. If another client made it, every retry waits for k0s.
 */
function resumeRequestedLeave(planOutline: RemovalOutline, record: OperationRecord | undefined): RemovalOutline {
    const { steps, verdict } = planOutline;
    const { object } = verdict ?? {};
    if (record === undefined || object === undefined || !isProviderRequestedLeave(object)) return planOutline;
    if (!isRemovalOfMember(record, object.memberId)) return planOutline;
    // "wait-left": the member is still in etcd. Remove it by ID instead of waiting.
    if (steps.leave === "wait-left")
        return { ...planOutline, steps: { ...steps, leave: "leave" }, resumedOperation: record };
    // "wait-joined-false": the member has left, but its EtcdMember does not report `Joined=False` yet. With
    // `resumedOperation` set, the EtcdMember is eventually deleted even if k0s never updates it.
    return steps.leave === "wait-joined-false" ? { ...planOutline, resumedOperation: record } : planOutline;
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
    // `classifyNode` gives no verdict for a host without a readable CA certificate (scenario 9). Compute the verdict
    // here, because the interrupted operation may have added an etcd member.
    const verdict = classifiedVerdict ?? verdictOf(situation);
    const etcdSteps = remainingEtcdSteps(record, verdict);
    return etcdSteps === undefined ? undefined : { verdict, steps: { ...baseSteps, ...etcdSteps } };
}

/** Nothing is written to a machine that this resource does not own (safety.md 4). */
function skipHostUnlessOwned(
    { host, state, cluster }: ReachableSituation,
    planOutline: RemovalOutline,
): RemovalOutline {
    const { isOwned, why } = checkHostOwnership(host, state, cluster.helperController);
    if (isOwned || planOutline.steps.hostCleanup === "none") return { ...planOutline, touchesHost: isOwned };
    return skipHostSteps(planOutline, `${host.address} is neither stopped nor reset: ${why}`);
}

/**
 * Skips the reset if the host's etcd may hold the data of a separate cluster. The plan still removes the node's member
 * from this cluster, and then fails with `resetRefusal`. The Node is kept, because its kubelet is still running. A
 * later run completes the removal once k0s has been stopped on the host.
 */
function skipResetIfEtcdUnverified(
    situation: ReachableSituation,
    planOutline: RemovalOutline,
): RemovalOutline | Refusal {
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
    const { host, role, cluster, state } = situation;
    // The host would keep running k0s without its member, and could not join again.
    if (host !== undefined && state !== undefined && findStoredMember(host, state, cluster)?.health === "healthy") {
        const what = "the host runs this node's healthy etcd member, but its machine ID differs from the one in state";
        return { ...refuse(what, [], { topic: "other-machine" }), advice: READOPT_ADVICE };
    }
    // Another machine may have the address now, and its facts do not apply to the original node.
    const clusterOnly = { ...situation, host: undefined };
    const verdict = verdictOf(clusterOnly);
    const ambiguousMemberRefusal = refuseAmbiguousMember(situation, verdict);
    const member = role === "worker" || ambiguousMemberRefusal !== undefined ? undefined : verdict.member;
    const liveness = assessLiveness({ node: findTargetNode(clusterOnly), member }, cluster);
    // Removing an unreachable host normally needs permission (`onUnreachable`). A host that was declared gone when a
    // backup was restored needs none. But a member or a Node at its address means that a node has joined there since
    // the restore, so permission is needed again.
    const isDeclaredGone =
        verdict.member === undefined && findTargetNode(clusterOnly) === undefined && wasLostInRestore(situation);
    const planOutline =
        (isDeclaredGone ? undefined : refuseUnreachable(situation, liveness)) ??
        ambiguousMemberRefusal ??
        chooseClusterOnlyOutline(clusterOnly, verdict, liveness);
    if ("what" in planOutline) return planOutline;
    const why =
        host === undefined
            ? "the host is unreachable"
            : `${host.address} is now a different machine (${host.machineId})`;
    return skipHostSteps(planOutline, `${why}: removing the node from the cluster without resetting the host`);
}

/**
 * Without host access, refuses if it is unclear whether an etcd member belongs to this node. A matching address is no
 * proof, because another machine may have taken over the address.
 */
function refuseAmbiguousMember(situation: RemovalSituation, { member, evidence }: VerdictReport): Refusal | undefined {
    if (member === undefined) return refuseSameNameMember(situation);
    if (situation.role !== "worker") return refuseUnownedMember(situation, member, evidence);
    // A worker has no etcd member. So either another machine has the address now, or this node is really a controller.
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
    const advice = adviceText([
        "If the machine is reachable, run `pulumi refresh` to record its member ID.",
        "If it is gone for good, remove the member as described in the runbook, then run again.",
    ]);
    return { ...refuse(what, [], "ghost-member"), advice };
}

function refuseUnownedMember(
    situation: RemovalSituation,
    member: Member,
    evidence: readonly string[],
): Refusal | undefined {
    if (isOwnMember(member, situation)) return undefined;
    const what = `the etcd member at ${situation.peerAddress} cannot be confirmed to belong to this node`;
    const advice = adviceText([
        "If the member belongs to another controller, this node no longer exists: remove the resource with " +
            "`pulumi state delete`.",
        "If it belongs to this node, remove the member as described in the runbook, then run again.",
    ]);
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
    const record = interruptedMembershipChange(situation);
    const controllerVerdict = situation.role === "worker" ? undefined : verdict;
    const planOutline = { classification: undefined, verdict: controllerVerdict, touchesHost: false, notes: [] };
    if (cell.action.kind === "remove") {
        const node = findTargetNode(situation);
        const drain = node !== undefined && (node.ready || hasHeartbeat(node, situation.cluster));
        const { steps } = cell.action;
        const order = livenessState === "alive" ? runningNodeRemovalOrder(steps) : steps.order;
        return resumeRequestedLeave({ ...planOutline, steps: { ...steps, drain, order } }, record);
    }
    // The table refuses a member without a matching EtcdMember, which is normal for a ghost.
    const isGhost = situation.isGhost === true && verdict.member !== undefined;
    const ghostSteps = isGhost ? ({ leave: "leave", deleteObject: true } as const) : undefined;
    const etcdSteps = (record && remainingEtcdSteps(record, verdict)) ?? ghostSteps;
    if (etcdSteps !== undefined) {
        const steps = {
            ...etcdSteps,
            drain: false,
            deleteNode: true,
            hostCleanup: "none",
            order: "leave-first",
        } as const;
        return { ...planOutline, steps, ...(record && { resumedOperation: record }) };
    }
    const { what, evidence } = describeRefusedCell(cell, "its machine is unavailable");
    return refuse(what, [...verdict.evidence, ...evidence], classifyCell(cell), verdict.isTransientState === true);
}

function refuseQuorumRisk(situation: RemovalSituation, { steps, verdict }: RemovalOutline): Refusal | undefined {
    const member = verdict?.member;
    if (steps.leave !== "leave" || member === undefined) return undefined;
    return refuseMemberRemoval(member, situation.cluster.members, situation.inputs.minControllers);
}

export function refuseMemberRemoval(
    member: Member,
    members: readonly Member[],
    minControllers: number,
): Refusal | undefined {
    const quorumDecision = mayRemove(toMemberRemoval(member, members, minControllers));
    if (quorumDecision.ok) return undefined;
    const what = `${member.name || describeMember(member)} cannot be removed: ${quorumDecision.why}`;
    const { advice } = quorumDecision;
    const refusal = { ...refuse(what, members.map(describeMemberHealth), "quorum"), advice };
    // A configured limit such as `minControllers` is final: waiting for concurrent operations would not help.
    return quorumDecision.isLimit ? { ...refusal, failsWithoutWaiting: true } : refusal;
}

/** Refuses to remove a controller that may be a worker's only route to the Kubernetes API. */
function refuseStrandingWorkers(situation: RemovalSituation, { verdict }: RemovalOutline): Refusal | undefined {
    const { inputs, cluster, peerAddress } = situation;
    // Removing a controller that is already dead or gone cannot strand a worker.
    if (verdict?.member?.health !== "healthy" || inputs.allowStrandedWorkers) return undefined;
    // These addresses disappear with the controller. Its other addresses may be floating IPs.
    const fixedAddresses = [peerAddress, inputs.host ?? peerAddress, ...verdict.member.peerHosts];
    const stranded = findStrandedWorkers(
        cluster,
        removalTargetAddresses(situation),
        apiAccessAfterRemoval(fixedAddresses, situation),
        fixedAddresses,
    );
    if (stranded.length === 0) return undefined;
    return {
        ...refuse(
            "workers would lose API access if this controller were removed",
            stranded.map(({ reason }) => reason),
            "stranded-workers",
        ),
        strandedWorkers: stranded.map(({ node }) => node),
        // Other operations of this run may soon annotate or remove these workers.
        mayResolveInRun: true,
        advice: STRANDED_ADVICE,
    };
}

const STRANDED_ADVICE = adviceText([
    "Point the workers at a load balancer or at a controller that stays, as the runbook shows, then run again.",
    "A run redirects only its own workers, if a controller stays and their SSH works. If `--target` or " +
        "`--exclude` left them out, run again without it.",
    DELETE_ORDER_ADVICE,
]);

/**
 * Returns the etcd steps that clean up after an interrupted operation. Returns undefined if the record does not show
 * that the leftover member or EtcdMember belongs to that operation.
 */
function remainingEtcdSteps(
    record: OperationRecord,
    { verdict, member, object }: VerdictReport,
): Pick<RemoveSteps, "leave" | "deleteObject"> | undefined {
    if (member !== undefined) {
        // The record's "baseline" lists the etcd members that existed before the operation.
        const wasAddedByOperation = record.kind !== "remove" && !wasMemberBeforeOperation(record, member);
        const belongsToOperation = isRemovalOfMember(record, member.id) || wasAddedByOperation;
        return belongsToOperation ? { leave: "leave", deleteObject: true } : undefined;
    }
    if (object !== undefined) {
        return isRemovalOfMember(record, object.memberId) ? { leave: "none", deleteObject: true } : undefined;
    }
    // "VerdictClean": the node has neither a member nor an EtcdMember.
    return verdict === "VerdictClean" ? { leave: "none", deleteObject: false } : undefined;
}
