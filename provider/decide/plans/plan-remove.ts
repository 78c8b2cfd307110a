import type { Member } from "../../model/cluster";
import type { OperationRecord } from "../../model/host";
import { kindOf } from "../../model/inputs";
import { hasHeartbeat, type Life, lifeOf } from "../state/alive";
import { describeMember } from "../state/cluster-health";
import { refuseUnconfirmedKubeletRoot } from "../host/directories";
import { type Course, toPlan } from "./course";
import { explainedBy } from "./explained";
import { leaveWasOurs, type VerdictReport } from "../state/etcd-verdict";
import { isOurs } from "../state/identity";
import { cellFor } from "../tables/matrix";
import { orderOf } from "../tables/matrix-steps";
import { hasHost, nodeObject, subjectAddresses } from "../state/own-objects";
import {
    describeHealth,
    describeRefusedCell,
    interruptedOperation,
    isRemoving,
    look,
    type Look,
    refuseCell,
    refuseUnlisted,
    refuseWrongHost,
    removalOf,
    topicOf,
    verdictOf,
} from "./plan-common";
import type { LeaveAlone, RemovalSituation, RemovePlan, AddSituation } from "./plan-types";
import { mayRemove } from "./quorum";
import { NOT_BEGUN_ADVICE, type Refusal, refuse } from "./refusal";
import { checkClaim } from "./plan-claim";
import { doubtOf } from "../state/silent-etcd";
import { accessWithout, strandedWorkers } from "./stranded";
import { isOfAnotherCluster } from "../state/scenario";
import { isOfAnotherMachine } from "../state/successor";
import { refuseUnreachable, wasLostInRestore } from "../state/unreachable";
import { isOwnMember } from "../state/whose-member";

/**
 * How to take a node out, or why not. In order: whose it is now, which machine it is, role, second cluster, scenario,
 * verdict, matrix cell – where the cell fails, our interrupted operation that explains the state –, quorum, workers that
 * would be stranded.
 */
export function planRemove(situation: RemovalSituation): RemovePlan | LeaveAlone | Refusal {
    const claim = checkClaim(situation, nodeObject(situation));
    if (claim !== undefined) return claim;
    const course = hasHost(situation) ? fromHost(situation) : fromCluster(situation);
    if ("what" in course) return course;
    return refuseQuorum(situation, course) ?? refuseStranding(situation, course) ?? toPlan(situation, course);
}

function fromHost(situation: RemovalSituation & AddSituation): Course | Refusal {
    const wrong = refuseWrongHost(situation);
    if (wrong !== undefined) return wrong;
    const seen = look(situation);
    if (!("scenario" in seen)) return seen;
    const course = refuseUnlisted(situation, seen) ?? chooseCourse(situation, seen);
    if ("what" in course) return course;
    const certain = refuseTaken(situation, course) ?? withoutDoubt(situation, withinRights(situation, course));
    return "what" in certain ? certain : refuseCleaning(situation, certain);
}

function refuseTaken(situation: AddSituation, { steps, verdict }: Course): Refusal | undefined {
    if (steps.leave === "none" || verdict?.member === undefined) return undefined;
    return refuseOthersMember(situation, verdict.member, verdict.evidence);
}

/** The last look at what is in the directories before they are emptied (safety.md 15). */
function refuseCleaning({ host }: AddSituation, course: Course): Course | Refusal {
    const cleans = course.touchesHost && course.steps.machine !== "none";
    return (cleans ? refuseUnconfirmedKubeletRoot(host) : undefined) ?? course;
}

function chooseCourse(situation: RemovalSituation & AddSituation, seen: Look): Course | Refusal {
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
 * A leave that we asked for and that never ended is done by ID now, not waited for again (safety.md 11); an object of ours that
 * k0s never updates is deleted in the end. Our mark on the object tells our own request from somebody else's, which is waited
 * for, however often this removal is run.
 */
function finishLeave(course: Course, record: OperationRecord | undefined): Course {
    const { steps, verdict } = course;
    const { object } = verdict ?? {};
    if (record === undefined || object === undefined || !leaveWasOurs(object)) return course;
    if (!isRemoving(record, object.memberId)) return course;
    if (steps.leave === "wait-left") return { ...course, steps: { ...steps, leave: "leave" }, resumes: record };
    return steps.leave === "wait-joined-false" ? { ...course, resumes: record } : course;
}

/** The state as our own interrupted operation left it; undefined where the record does not explain it. */
function resume(
    situation: RemovalSituation,
    { scenario, verdict: computed }: Look,
    record: OperationRecord,
): Pick<Course, "steps" | "verdict"> | undefined {
    if (isOfAnotherCluster(scenario.scenario)) return undefined;
    const base = { drain: false, deleteNode: true, machine: "reset", order: "leave-first" } as const;
    if (situation.role === "worker") {
        return { verdict: undefined, steps: { ...base, leave: "none", deleteObject: false } };
    }
    // Scenario 9 computes no verdict for the matrix, yet an interrupted operation may have left a member.
    const verdict = computed ?? verdictOf(situation);
    const etcd = explainedBy(record, verdict);
    return etcd === undefined ? undefined : { verdict, steps: { ...base, ...etcd } };
}

/** safety.md 4: on a machine that is not ours nothing is written. */
function withinRights({ host, state, cluster }: AddSituation, course: Course): Course {
    const { ours, why } = isOurs(host, state, cluster.helper);
    if (ours || course.steps.machine === "none") return { ...course, touchesHost: ours };
    return withoutHost(course, `${host.address} is neither stopped nor reset: ${why}`);
}

/**
 * Where the host's etcd may be a second cluster, its member leaves all the same, and its machine stays as it is: the removal ends
 * once k0s is stopped there. Until then the Node stays too, whose kubelet lives.
 */
function withoutDoubt(situation: AddSituation, course: Course): Course | Refusal {
    const member = course.verdict?.member;
    const doubt = course.steps.machine === "none" ? undefined : doubtOf(situation, member);
    if (doubt === undefined) return course;
    if (member === undefined) return doubt;
    const { steps, ...rest } = withoutHost(course, `${situation.host.address} is not reset: ${doubt.what}`);
    return { ...rest, steps: { ...steps, deleteNode: false }, doubt };
}

function withoutHost(course: Course, note: string): Course {
    return {
        ...course,
        steps: { ...course.steps, machine: "none" },
        touchesHost: false,
        notes: [...course.notes, note],
    };
}

/** Without the host only the cluster's side is done. */
function fromCluster(situation: RemovalSituation): Course | Refusal {
    const { host, role, cluster } = situation;
    // Another machine may have the address now; its own addresses say nothing about the node that was there.
    const alone = { ...situation, host: undefined };
    const verdict = verdictOf(alone);
    const stranger = refuseStranger(situation, verdict);
    const member = role === "worker" || stranger !== undefined ? undefined : verdict.member;
    const life = lifeOf({ node: nodeObject(alone), member }, cluster);
    // A node that joined at the same address after the restore has a member or a Node, and needs its own permission.
    const isSettled = verdict.member === undefined && nodeObject(alone) === undefined && wasLostInRestore(situation);
    const course =
        (isSettled ? undefined : refuseUnreachable(situation, life)) ??
        stranger ??
        courseWithoutHost(alone, verdict, life);
    if ("what" in course) return course;
    const why =
        host === undefined
            ? "the host is unreachable"
            : `${host.address} is now a different machine (${host.machineId})`;
    return withoutHost(course, `${why}: removing the node from the cluster without resetting the host`);
}

/** The member at the node's address may be somebody else's by now. */
function refuseStranger(situation: RemovalSituation, { member, evidence }: VerdictReport): Refusal | undefined {
    if (member === undefined) return refuseNamesake(situation);
    if (situation.role !== "worker") return refuseOthersMember(situation, member, evidence);
    const isOthers = isOfAnotherMachine(member, situation);
    return isOthers ? undefined : refuse("the resource is a worker, the host is not", evidence, "wrong-role");
}

/**
 * Earlier versions did not see the member of a controller that was named by another address than etcd's. A name proves nothing
 * (safety.md 5), and is reason enough not to leave a member behind.
 */
function refuseNamesake({ role, state, cluster, nodeName }: RemovalSituation): Refusal | undefined {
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
 * A k0s that cannot be asked counts as broken: scenario 6 of the document, less what would be done on the machine. Only one that
 * lives is drained first, because its pods end with its kubelet, and that with the leave (safety.md 4).
 */
function courseWithoutHost(situation: RemovalSituation, verdict: VerdictReport, { life }: Life): Course | Refusal {
    const cell = cellFor(6, verdict.verdict, kindOf(situation.role), "remove");
    const record = interruptedOperation(situation);
    const judged = situation.role === "worker" ? undefined : verdict;
    const course = { seen: undefined, verdict: judged, touchesHost: false, notes: [] };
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

function refuseQuorum(situation: RemovalSituation, { steps, verdict }: Course): Refusal | undefined {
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

function refuseStranding(situation: RemovalSituation, { verdict }: Course): Refusal | undefined {
    const { inputs, cluster, peerAddress } = situation;
    // A controller that is dead or gone strands nobody any more.
    if (verdict?.member?.health !== "healthy" || inputs.allowStrandedWorkers) return undefined;
    const own = [peerAddress, inputs.host ?? peerAddress, ...verdict.member.peerHosts];
    const stranded = strandedWorkers(cluster, subjectAddresses(situation), accessWithout(own, situation), own);
    if (stranded.length === 0) return undefined;
    return {
        ...refuse("workers would lose API access if this controller were removed", stranded, "stranded-workers"),
        // They may have been marked, or be gone, a moment later.
        passesWithOthers: true,
        advice: NOT_BEGUN_ADVICE,
    };
}
