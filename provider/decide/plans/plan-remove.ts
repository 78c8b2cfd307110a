import type { Member } from "../../model/cluster";
import type { OperationRecord } from "../../model/host";
import { kindOf } from "../../model/inputs";
import { refuseUnconfirmedKubeletRoot } from "../host/directories";
import { hasHeartbeat, type Life, lifeOf } from "../state/alive";
import { describeMember } from "../state/cluster-health";
import { leaveWasOurs, type VerdictReport } from "../state/etcd-verdict";
import { isOurs } from "../state/identity";
import { hasHost, nodeObject, subjectAddresses } from "../state/own-objects";
import { isOfAnotherCluster } from "../state/scenario";
import { refuseUnprovenEtcd } from "../state/silent-etcd";
import { isOfAnotherMachine } from "../state/successor";
import { refuseUnreachable, wasLostInRestore } from "../state/unreachable";
import { isOwnMember } from "../state/whose-member";
import { cellFor, type RemoveSteps } from "../tables/matrix";
import { orderOf } from "../tables/matrix-steps";
import { type RemovalOutline, toPlan } from "./course";
import { checkClaim } from "./plan-claim";
import {
    describeHealth,
    describeRefusedCell,
    interruptedOperation,
    isRemoving,
    type PollResult,
    look,
    refuseCell,
    refuseUnlisted,
    refuseWrongHost,
    removalOf,
    topicOf,
    verdictOf,
    wasThereBefore,
} from "./plan-common";
import type { AddSituation, LeaveAlone, RemovalSituation, RemovePlan } from "./plan-types";
import { mayRemove } from "./quorum";
import { NOT_BEGUN_ADVICE, type Refusal, refuse } from "./refusal";
import { accessWithout, strandedWorkers } from "./stranded";

/**
 * Plans a removal, or refuses it. The host's state (scenario) and its etcd membership (verdict) select a cell of the
 * decision table in docs/node-matrix.md. If that cell refuses, an interrupted operation that explains the state is
 * resumed instead. Ownership, machine, role and etcd cluster are checked first; quorum and the workers' API access
 * last.
 */
export function planRemove(situation: RemovalSituation): RemovePlan | LeaveAlone | Refusal {
    const claim = checkClaim(situation, nodeObject(situation));
    if (claim !== undefined) return claim;
    const course = hasHost(situation) ? fromHost(situation) : fromCluster(situation);
    if ("what" in course) return course;
    return refuseQuorum(situation, course) ?? refuseStranding(situation, course) ?? toPlan(situation, course);
}

function fromHost(situation: RemovalSituation & AddSituation): RemovalOutline | Refusal {
    const wrong = refuseWrongHost(situation);
    if (wrong !== undefined) return wrong;
    const seen = look(situation);
    if (!("scenario" in seen)) return seen;
    const course = refuseUnlisted(situation, seen) ?? chooseCourse(situation, seen);
    if ("what" in course) return course;
    const checked =
        refuseTaken(situation, course) ?? skipResetIfInDoubt(situation, skipHostUnlessOwned(situation, course));
    return "what" in checked ? checked : refuseCleaning(situation, checked);
}

function refuseTaken(situation: AddSituation, { steps, verdict }: RemovalOutline): Refusal | undefined {
    if (steps.leave === "none" || verdict?.member === undefined) return undefined;
    return refuseOthersMember(situation, verdict.member, verdict.evidence);
}

/** The final check of the directories' content before they are emptied (safety.md 15). */
function refuseCleaning({ host }: AddSituation, course: RemovalOutline): RemovalOutline | Refusal {
    const cleans = course.touchesHost && course.steps.machine !== "none";
    return (cleans ? refuseUnconfirmedKubeletRoot(host) : undefined) ?? course;
}

function chooseCourse(situation: RemovalSituation & AddSituation, seen: PollResult): RemovalOutline | Refusal {
    const { scenario, verdict } = seen;
    const cell = cellFor(scenario.scenario, verdict?.verdict, kindOf(situation.role), "remove");
    const record = interruptedOperation(situation);
    const common = { seen, verdict, touchesHost: true, notes: [] };
    if (cell.action.kind === "remove") return finishLeave({ ...common, steps: cell.action.steps }, record);
    const resumed = record === undefined ? undefined : resume(situation, seen, record);
    if (resumed !== undefined && record !== undefined) return { ...common, ...resumed, resumes: record };
    return refuseCell(cell, seen);
}

/**
 * Finishes an interrupted leave by member ID instead of waiting again (safety.md 11), and eventually deletes an EtcdMember that k0s
 * never updates. This requires pulumi-mke's annotation on the object. Another client's leave request is awaited in every retry.
 */
function finishLeave(course: RemovalOutline, record: OperationRecord | undefined): RemovalOutline {
    const { steps, verdict } = course;
    const { object } = verdict ?? {};
    if (record === undefined || object === undefined || !leaveWasOurs(object)) return course;
    if (!isRemoving(record, object.memberId)) return course;
    if (steps.leave === "wait-left") return { ...course, steps: { ...steps, leave: "leave" }, resumes: record };
    return steps.leave === "wait-joined-false" ? { ...course, resumes: record } : course;
}

/** Continues from the state that an interrupted operation left. Undefined if the record does not explain that state. */
function resume(
    situation: RemovalSituation,
    { scenario, verdict: computed }: PollResult,
    record: OperationRecord,
): Pick<RemovalOutline, "steps" | "verdict"> | undefined {
    if (isOfAnotherCluster(scenario.scenario)) return undefined;
    const base = { drain: false, deleteNode: true, machine: "reset", order: "leave-first" } as const;
    if (situation.role === "worker") {
        return { verdict: undefined, steps: { ...base, leave: "none", deleteObject: false } };
    }
    // A host without a readable CA (scenario 9) has no verdict yet, but an interrupted operation may have left a
    // member.
    const verdict = computed ?? verdictOf(situation);
    const etcd = explainedBy(record, verdict);
    return etcd === undefined ? undefined : { verdict, steps: { ...base, ...etcd } };
}

/** Nothing is written to a machine that this resource does not own (safety.md 4). */
function skipHostUnlessOwned({ host, state, cluster }: AddSituation, course: RemovalOutline): RemovalOutline {
    const { ours, why } = isOurs(host, state, cluster.helper);
    if (ours || course.steps.machine === "none") return { ...course, touchesHost: ours };
    return withoutHost(course, `${host.address} is neither stopped nor reset: ${why}`);
}

/**
 * If the host's etcd may be a second cluster, its member is still removed, but the host is not reset. The removal completes once k0s
 * is stopped there. Until then the Node stays too, because its kubelet is running.
 */
function skipResetIfInDoubt(situation: AddSituation, course: RemovalOutline): RemovalOutline | Refusal {
    const member = course.verdict?.member;
    const doubt = course.steps.machine === "none" ? undefined : refuseUnprovenEtcd(situation, member);
    if (doubt === undefined) return course;
    if (member === undefined) return doubt;
    const { steps, ...rest } = withoutHost(course, `${situation.host.address} is not reset: ${doubt.what}`);
    return { ...rest, steps: { ...steps, deleteNode: false }, doubt };
}

function withoutHost(course: RemovalOutline, note: string): RemovalOutline {
    return {
        ...course,
        steps: { ...course.steps, machine: "none" },
        touchesHost: false,
        notes: [...course.notes, note],
    };
}

/** Plans a removal from the cluster only, without access to the host. */
function fromCluster(situation: RemovalSituation): RemovalOutline | Refusal {
    const { host, role, cluster } = situation;
    // Another machine may have the address now, and its facts do not apply to the original node.
    const clusterOnly = { ...situation, host: undefined };
    const verdict = verdictOf(clusterOnly);
    const foreignMemberRefusal = refuseForeignMember(situation, verdict);
    const member = role === "worker" || foreignMemberRefusal !== undefined ? undefined : verdict.member;
    const life = lifeOf({ node: nodeObject(clusterOnly), member }, cluster);
    // A host that was declared gone during a restore needs no further permission to be removed. That does not extend to
    // a node that has since joined at its address, which would have a member or a Node.
    const isDeclaredGone =
        verdict.member === undefined && nodeObject(clusterOnly) === undefined && wasLostInRestore(situation);
    const course =
        (isDeclaredGone ? undefined : refuseUnreachable(situation, life)) ??
        foreignMemberRefusal ??
        courseWithoutHost(clusterOnly, verdict, life);
    if ("what" in course) return course;
    const why =
        host === undefined
            ? "the host is unreachable"
            : `${host.address} is now a different machine (${host.machineId})`;
    return withoutHost(course, `${why}: removing the node from the cluster without resetting the host`);
}

/** The member at the node's address may now belong to another node. */
function refuseForeignMember(situation: RemovalSituation, { member, evidence }: VerdictReport): Refusal | undefined {
    if (member === undefined) return refuseSameNameMember(situation);
    if (situation.role !== "worker") return refuseOthersMember(situation, member, evidence);
    const isOthers = isOfAnotherMachine(member, situation);
    return isOthers ? undefined : refuse("the resource is a worker, the host is not", evidence, "wrong-role");
}

/**
 * Refuses if the state has no member ID and etcd lists a member with the node's name. Earlier releases stored no ID if
 * `host` differed from the peer address. The name does not prove ownership (safety.md 5), but continuing could leave
 * the member behind.
 */
function refuseSameNameMember({ role, state, cluster, nodeName }: RemovalSituation): Refusal | undefined {
    if (role === "worker" || state?.memberId !== undefined) return undefined;
    const namesake = cluster.members.find(({ name }) => name.toLowerCase() === nodeName);
    if (namesake === undefined) return undefined;
    const what = `etcd lists ${describeMember(namesake)}, which may belong to this node: state has no member ID`;
    const advice =
        "If the machine is reachable, run `pulumi refresh` to record its member ID. If it is gone for " +
        "good, remove the member as described in the runbook, then run again.";
    return { ...refuse(what, [], "ghost-member"), advice };
}

function refuseOthersMember(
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
 * Treats an unreachable host as a broken but registered node (scenario 6), without the steps on the host. Only a live
 * node is drained first, because the leave stops its kubelet and with it the pods (safety.md 4).
 */
function courseWithoutHost(
    situation: RemovalSituation,
    verdict: VerdictReport,
    { life }: Life,
): RemovalOutline | Refusal {
    const cell = cellFor(6, verdict.verdict, kindOf(situation.role), "remove");
    const record = interruptedOperation(situation);
    const controllerVerdict = situation.role === "worker" ? undefined : verdict;
    const course = { seen: undefined, verdict: controllerVerdict, touchesHost: false, notes: [] };
    if (cell.action.kind === "remove") {
        const node = nodeObject(situation);
        const drain = node !== undefined && (node.ready || hasHeartbeat(node, situation.cluster));
        const { steps } = cell.action;
        const order = life === "alive" ? orderOf(steps) : steps.order;
        return finishLeave({ ...course, steps: { ...steps, drain, order } }, record);
    }
    const explained = record === undefined ? undefined : explainedBy(record, verdict);
    if (explained !== undefined && record !== undefined) {
        const steps = { ...explained, drain: false, deleteNode: true, machine: "none", order: "leave-first" } as const;
        return { ...course, steps, resumes: record };
    }
    const what = `${verdict.verdict}: ${describeRefusedCell(cell)}`;
    return refuse(what, verdict.evidence, topicOf(cell), verdict.passing === true);
}

function refuseQuorum(situation: RemovalSituation, { steps, verdict }: RemovalOutline): Refusal | undefined {
    const member = verdict?.member;
    if (steps.leave !== "leave" || member === undefined) return undefined;
    const { members } = situation.cluster;
    const permission = mayRemove(removalOf(member, members, situation.inputs.minControllers));
    if (permission.ok) return undefined;
    const what = `${describeMember(member)} cannot be removed: ${permission.why}`;
    const { advice } = permission;
    const refusal = { ...refuse(what, members.map(describeHealth), "quorum"), advice };
    return permission.isLimit ? { ...refusal, stands: true } : refusal;
}

function refuseStranding(situation: RemovalSituation, { verdict }: RemovalOutline): Refusal | undefined {
    const { inputs, cluster, peerAddress } = situation;
    // Removing a controller that is already dead or gone cannot strand a worker.
    if (verdict?.member?.health !== "healthy" || inputs.allowStrandedWorkers) return undefined;
    const own = [peerAddress, inputs.host ?? peerAddress, ...verdict.member.peerHosts];
    const stranded = strandedWorkers(cluster, subjectAddresses(situation), accessWithout(own, situation), own);
    if (stranded.length === 0) return undefined;
    return {
        ...refuse("workers would lose API access if this controller were removed", stranded, "stranded-workers"),
        // Other operations of this run may soon annotate or remove these workers.
        passesWithOthers: true,
        advice: NOT_BEGUN_ADVICE,
    };
}

/** The remaining etcd steps, if the operation's record accounts for the existing member and EtcdMember. */
function explainedBy(
    record: OperationRecord,
    { verdict, member, object }: VerdictReport,
): Pick<RemoveSteps, "leave" | "deleteObject"> | undefined {
    if (member !== undefined) {
        const isAdded = record.kind !== "remove" && !wasThereBefore(record, member);
        const isOurs = isRemoving(record, member.id) || isAdded;
        return isOurs ? { leave: "leave", deleteObject: true } : undefined;
    }
    if (object !== undefined) {
        return isRemoving(record, object.memberId) ? { leave: "none", deleteObject: true } : undefined;
    }
    return verdict === "VerdictClean" ? { leave: "none", deleteObject: false } : undefined;
}
