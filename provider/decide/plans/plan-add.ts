import { defined } from "../../basics/defined";
import type { Member } from "../../model/cluster";
import type { HostFacts, OperationRecord } from "../../model/host";
import { kindOf } from "../../model/inputs";
import { addressesOf, shareAddress } from "../../model/addresses";
import { isRestored } from "../../model/restore";
import { describeMember } from "../state/cluster-health";
import { nameCollisions, refuseName, refuseTwin } from "../host/collisions";
import { refuseForeignContent } from "../host/directories";
import { isOurs, markerOf, ownership } from "../state/identity";
import { refuseMovedController } from "../state/moved-controller";
import { type AddSteps, cellFor } from "../tables/matrix";
import {
    additionTo,
    annotationOf,
    describeHealth,
    interruptedOperation,
    isPassing,
    isRemoving,
    look,
    type Look,
    refuseCell,
    refuseUnlisted,
    refuseWrongHost,
    verdictOf,
    wasThereBefore,
} from "./plan-common";
import type { AddPlan, RestOfJoin, AddSituation, Undo } from "./plan-types";
import { manualLeaveAdvice } from "./leave-advice";
import { END_JOIN, mayAdd } from "./quorum";
import { type Refusal, refuse } from "./refusal";
import { hasK0sData, isOfAnotherCluster, isVeryNodeOf, nodeOf, unitOf } from "../state/scenario";
import { isSilent } from "../state/silent-etcd";
import { usesGoneController } from "./stranded";
import { isOwnMember } from "../state/whose-member";

/**
 * What to do to make a host the wanted node, or why not. In order: role, second cluster, scenario, verdict, matrix cell –
 * where the cell fails, our interrupted operation that explains the state –, ownership, names and addresses, quorum.
 */
export function planAdd(situation: AddSituation): AddPlan | Refusal {
    const wrong = refuseWrongHost(situation);
    if (wrong !== undefined) return wrong;
    const seen = look(situation);
    if (!("scenario" in seen)) return seen;
    const course = refuseUnlisted(situation, seen) ?? chooseCourse(situation, seen);
    if ("what" in course) return refuseMovedController(situation.host, situation.cluster) ?? course;
    return (
        refuseDoubt(situation, seen) ??
        refuseJoin(situation, course) ??
        refuseOthers(situation, course) ??
        refuseQuorum(situation, course) ??
        toPlan(situation, seen, course)
    );
}

/** What is to be done, before anybody's rights and the quorum are looked at. */
interface Course {
    readonly steps: AddPlan["steps"];
    readonly undo?: Undo;
    readonly resumes?: OperationRecord;
}

function chooseCourse(situation: AddSituation, seen: Look): Course | Refusal {
    const cell = cellFor(seen.scenario.scenario, seen.verdict?.verdict, kindOf(situation.role), "add");
    const record = recordFor(situation);
    if (cell.action.kind === "add") return goOn(situation, seen, cell.action.steps, record ?? afterRestore(situation));
    const resumed = record === undefined ? undefined : resume(situation, seen, record);
    return resumed ?? refuseCell(cell, seen);
}

/**
 * Our interrupted operation on this machine. A record in the lock names an address only, which may be another machine's by now:
 * what is on a machine is taken back, or gone on with, only where that is provably ours (safety.md 4).
 */
function recordFor(situation: AddSituation): OperationRecord | undefined {
    const { host, cluster, state, inputs } = situation;
    const isOwn = markerOf(host)?.owner === inputs.owner || isOurs(host, state, cluster.helper).ours;
    return isOwn || !holdsK0s(host) ? interruptedOperation(situation) : undefined;
}

/** A restored controller is finished like an interrupted join, which copies the program's files. It is never rolled back. */
function afterRestore({ host, cluster, inputs }: AddSituation): OperationRecord | undefined {
    if (!isRestored(host, cluster.helper.clusterId)) return undefined;
    return { id: host.marker?.token ?? "", kind: "add", owner: inputs.owner, target: host.address, baseline: [] };
}

function holdsK0s(host: HostFacts): boolean {
    return unitOf(host) !== undefined || hasK0sData(host);
}

/** A node that our own interrupted join has made is not adopted: what is left of the join is done (safety.md 11). */
function goOn(situation: AddSituation, seen: Look, steps: AddSteps, record: OperationRecord | undefined): Course {
    if (record?.kind !== "add" || steps.kind === "join") return { steps };
    if (cannotGoOn(situation)) return startOver(situation, record);
    const rest = restOfJoin(situation, seen);
    return rest === undefined ? { steps } : { steps: rest, resumes: record };
}

/** undefined: a controller whose member is not known, which has none to go on with. */
function restOfJoin({ role }: AddSituation, { verdict }: Look): RestOfJoin | undefined {
    if (role === "worker") return { kind: "continue-worker" };
    return verdict?.member === undefined ? undefined : { kind: "continue-controller", own: verdict.member };
}

/** The controller that the worker was to join through was removed meanwhile, when nobody knew of the worker. */
function cannotGoOn(situation: AddSituation): boolean {
    const { host, cluster, nodeName } = situation;
    return nodeOf(host, cluster, nodeName)?.ready !== true && usesGoneController(situation);
}

/** The state as our own interrupted operation left it; undefined where the record does not explain it. */
function resume(situation: AddSituation, seen: Look, record: OperationRecord): Course | undefined {
    if (isOfAnotherCluster(seen.scenario.scenario)) return undefined;
    const removed = record.kind === "add" ? undefined : afterRemoval(situation, seen, record);
    if (removed !== undefined || record.kind === "remove") return removed;
    return situation.role === "worker" ? startOver(situation, record) : afterJoin(situation, seen, record);
}

/** Our removal got as far as a blank host; the object of the member we removed is all that is left. */
function afterRemoval(situation: AddSituation, { verdict }: Look, record: OperationRecord): Course | undefined {
    if (holdsK0s(situation.host) || verdict?.member !== undefined || !isRemoving(record, verdict?.object?.memberId))
        return undefined;
    return { steps: { kind: "join", cleanStaleObject: true }, resumes: record };
}

/** A join goes on by itself once its etcd was started; before that only taking it back and joining anew helps. */
function afterJoin(situation: AddSituation, seen: Look, record: OperationRecord): Course | undefined {
    // Scenario 9 computes no verdict for the matrix, yet a half-done join may have left a member.
    const verdict = seen.verdict ?? verdictOf(situation);
    if (verdict.member === undefined)
        return verdict.verdict === "VerdictClean" ? startOver(situation, record) : undefined;
    if (wasThereBefore(record, verdict.member) || isTaken(verdict.member, situation)) return undefined;
    const isStarted = verdict.member.name !== "" && situation.host.data.etcdDatabase;
    if (isStarted && unitOf(situation.host) !== undefined) {
        // In scenario 9 nothing of it can be trusted, and nothing of it goes on by itself.
        const rest = restOfJoin(situation, seen);
        return rest === undefined ? undefined : { steps: rest, resumes: record };
    }
    const { undo, ...course } = startOver(situation, record);
    return { ...course, undo: { ...undo, member: verdict.member } };
}

/** One that has started is taken back, or gone on with, only where it is provably ours: the address may be another's by now. */
function isTaken(member: Member, situation: AddSituation): boolean {
    return (
        member.name !== "" &&
        markerOf(situation.host)?.owner !== situation.inputs.owner &&
        !isOwnMember(member, situation)
    );
}

function startOver({ host }: AddSituation, record: OperationRecord): Course & { readonly undo: Undo } {
    return { steps: { kind: "join", cleanStaleObject: false }, undo: { resetHost: holdsK0s(host) }, resumes: record };
}

/** An etcd that hangs may be a second cluster's: a removal may get by without knowing, an add does not (safety.md 2, 9). */
function refuseDoubt({ targetEtcd }: AddSituation, { verdict }: Look): Refusal | undefined {
    if (!isSilent(targetEtcd) || verdict?.member?.health === "healthy") return undefined;
    const evidence = [`etcd is running on the host, but did not report its cluster ID: ${targetEtcd.hangs}`];
    return refuse("the host's etcd does not respond", evidence, "broken-installation", true);
}

/** Only of a new resource: a node that was there is rebuilt. */
function refuseJoin({ isNew, inputs }: AddSituation, { steps }: Course): Refusal | undefined {
    if (isNew !== true || inputs.adopt !== "required" || steps.kind !== "join") return undefined;
    return {
        ...refuse('the host is not a node of this cluster yet, and adopt is "required"', []),
        advice: 'Check `host` and `cluster`. To let the host join, set `adopt: "unmarked"`.',
    };
}

function refuseOthers(situation: AddSituation, { steps, undo }: Course): Refusal | undefined {
    const { host, cluster, nodeName } = situation;
    const owned = ownershipOf(situation);
    // On a blank machine there is nothing to adopt, but a mark still says that somebody else counts on it.
    const matters = steps.kind !== "join" || owned.whose === "other";
    if (matters && owned.decision === "refuse") return refuseOwner(owned);
    const misnamed = steps.kind === "restart" ? refuseOtherName(situation) : undefined;
    if (misnamed !== undefined) return misnamed;
    const collisions = [
        ...nameCollisions(host, cluster, nodeName),
        ...(steps.kind === "join" ? copiedFrom(situation) : []),
    ];
    if (collisions.length > 0) return refuse(`the name ${nodeName} is taken`, collisions, "name-taken");
    const unfit = steps.kind === "join" ? refuseUnfit(situation, undo) : undefined;
    if (unfit !== undefined) return unfit;
    const node = nodeOf(host, cluster, nodeName);
    if (steps.kind !== "join" || node?.ready !== true || node.machineId === host.machineId) return undefined;
    // The address is this host's, the machine is not; a Node whose kubelet is gone turns NotReady within a minute.
    const evidence = [`Node ${nodeName} is Ready on machine ${node.machineId}`];
    return refuse(`the name ${nodeName} is taken`, evidence, "name-taken", true);
}

function refuseUnfit({ host, cluster, nodeName, role }: AddSituation, undo: Undo | undefined): Refusal | undefined {
    // Undoing an interrupted join preserves unknown files and leaves the directories empty.
    const occupied = undo?.resetHost === true ? undefined : refuseForeignContent(host);
    return refuseName(host, nodeName, role) ?? refuseTwin(host, cluster) ?? occupied;
}

function refuseOwner({ why, advice }: AddPlan["ownership"]): Refusal {
    return { ...refuse(`the node is not owned by this resource: ${why}`, [], "other-owner"), ...defined({ advice }) };
}

/** A copied disk brings name and machine id along: the Node at another address is that of the machine it was copied from. */
function copiedFrom({ host, cluster, nodeName, state }: AddSituation): string[] {
    const node = nodeOf(host, cluster, nodeName);
    if (node === undefined || node.addresses.length === 0) return [];
    if (shareAddress(node.addresses, addressesOf(host))) return [];
    const isOwn = state?.token !== undefined && annotationOf(node)?.token === state.token;
    return isOwn && !node.ready ? [] : [`Node ${node.name} belongs to the machine at ${node.addresses.join(", ")}`];
}

/** A node that is registered under another name is not mended by a restart: the name is what is wrong. */
function refuseOtherName({ host, cluster, nodeName }: AddSituation): Refusal | undefined {
    const own = cluster.nodes.find((node) => isVeryNodeOf(host, node));
    if (own === undefined || own.name === nodeName) return undefined;
    const evidence = [
        `k0s is running on the host, which is registered as Node ${own.name}; to adopt it, set nodeName: ` +
            `"${own.name}"`,
    ];
    return refuse(`this machine is Node ${own.name}, not ${nodeName}`, evidence, "name-taken");
}

function ownershipOf({ host, cluster, nodeName, state, inputs }: AddSituation): AddPlan["ownership"] {
    const isFree = isRestored(host, cluster.helper.clusterId);
    return ownership(isFree ? undefined : markerOf(host), annotationOf(nodeOf(host, cluster, nodeName)), {
        owner: inputs.owner,
        adopt: isFree ? "unmarked" : inputs.adopt,
        ...defined({ token: state?.token }),
    });
}

function refuseQuorum(situation: AddSituation, { steps, undo }: Course): Refusal | undefined {
    if (situation.role === "worker" || steps.kind !== "join") return undefined;
    const { inputs } = situation;
    const members = situation.cluster.members.filter((member) => member.id !== undo?.member?.id);
    const unstarted = members.filter((member) => member.name === "");
    if (unstarted.length > 0) {
        const ghosts = unstarted.map(describeMember).join(", ");
        const what = `etcd member ${ghosts} was added and never started`;
        return { ...refuse(what, members.map(describeHealth), "ghost-member"), advice: END_JOIN };
    }
    const permission = mayAdd(additionTo(members, inputs.maxControllers));
    if (permission.ok) return undefined;
    const manual = permission.isLimit ? [] : manualLeaveAdvice(situation.cluster);
    const advice = [permission.advice, ...manual].join(" ");
    const refusal = { ...refuse(permission.why, members.map(describeHealth), "quorum"), advice };
    return permission.isLimit ? { ...refusal, stands: true } : refusal;
}

function toPlan(situation: AddSituation, seen: Look, { steps, undo, resumes }: Course): AddPlan {
    return {
        kind: "add",
        steps,
        scenario: seen.scenario.scenario,
        verdict: seen.verdict,
        ownership: ownershipOf(situation),
        // Only a bootstrap or a restore records no members. Both always end as a resumed join, without any interruption.
        notes:
            resumes === undefined || resumes.baseline.length === 0
                ? []
                : [`resuming interrupted operation ${resumes.id} (${resumes.kind})`],
        // What is to be taken back goes on only where k0s still starts.
        lookAgain: undo === undefined ? isPassing(seen) : seen.scenario.passing,
        ...defined({ undo, resumes }),
    };
}
