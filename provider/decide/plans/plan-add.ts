import { defined } from "../../basics/defined";
import type { Member } from "../../model/cluster";
import type { HostFacts, OperationRecord } from "../../model/host";
import { kindOf } from "../../model/inputs";
import { addressesOf, shareAddress } from "../../model/addresses";
import { isRestored } from "../../model/restore";
import { describeMember } from "../state/cluster-health";
import { nameCollisions, refuseInvalidNodeName, refuseDuplicateMachineId } from "../host/collisions";
import { refuseForeignContent } from "../host/directories";
import { isOurs, markerOf, ownership } from "../state/identity";
import { refuseMovedController } from "../state/moved-controller";
import { type AddSteps, cellFor } from "../tables/matrix";
import {
    additionTo,
    annotationOf,
    describeHealth,
    interruptedOperation,
    isTransientClassification,
    isRemoving,
    classifyNode,
    type NodeClassification,
    refusalForMatrixCell,
    refuseUnlisted,
    refuseWrongHost,
    verdictOf,
    isInRecordedBaseline,
} from "./plan-common";
import type { AddPlan, RestOfJoin, AddSituation, Undo } from "./plan-types";
import { manualLeaveAdvice } from "./leave-advice";
import { UNFINISHED_JOIN_ADVICE, mayAdd } from "./quorum";
import { type Refusal, refuse } from "./refusal";
import { hasK0sData, isOfAnotherCluster, isExactNodeOf, nodeOf, unitOf } from "../state/scenario";
import { isSilent } from "../state/silent-etcd";
import { usesGoneController } from "./stranded";
import { isOwnMember } from "../state/whose-member";

/**
 * Plans a join or an adoption, or refuses it. The host's state (scenario) and its etcd membership (verdict) select a
 * cell of the decision table in docs/node-matrix.md. If that cell refuses, an interrupted operation that explains the
 * state is resumed instead. Wrong roles and separate etcd clusters are checked first; ownership, names, addresses and
 * quorum last.
 */
export function planAdd(situation: AddSituation): AddPlan | Refusal {
    const wrong = refuseWrongHost(situation);
    if (wrong !== undefined) return wrong;
    const classified = classifyNode(situation);
    if (!("scenario" in classified)) return classified;
    const planOutline = refuseUnlisted(situation, classified) ?? chooseOutline(situation, classified);
    if ("what" in planOutline) return refuseMovedController(situation.host, situation.cluster) ?? planOutline;
    return (
        refuseHungEtcd(situation, classified) ??
        refuseJoin(situation, planOutline) ??
        refuseConflicts(situation, planOutline) ??
        refuseQuorumRisk(situation, planOutline) ??
        toPlan(situation, classified, planOutline)
    );
}

/** The planned steps, before the ownership and quorum checks. */
interface AddOutline {
    readonly steps: AddPlan["steps"];
    readonly undo?: Undo;
    readonly resumes?: OperationRecord;
}

function chooseOutline(situation: AddSituation, classified: NodeClassification): AddOutline | Refusal {
    const cell = cellFor(classified.scenario.scenario, classified.verdict?.verdict, kindOf(situation.role), "add");
    const record = recordFor(situation);
    if (cell.action.kind === "add")
        return continueJoin(situation, classified, cell.action.steps, record ?? afterRestore(situation));
    const resumed = record === undefined ? undefined : resume(situation, classified, record);
    return resumed ?? refusalForMatrixCell(cell, classified);
}

/**
 * Finds this resource's interrupted operation on the machine. The lock's Lease identifies the host only by an address,
 * which may have been reassigned, so an installation is resumed or rolled back only if its ownership is proven
 * (safety.md 4).
 */
function recordFor(situation: AddSituation): OperationRecord | undefined {
    const { host, cluster, state, inputs } = situation;
    const isOwn = markerOf(host)?.owner === inputs.owner || isOurs(host, state, cluster.helper).ours;
    return isOwn || !hasK0sState(host) ? interruptedOperation(situation) : undefined;
}

/**
 * Treats a controller that `pulumi-mke restore` created as an interrupted join, because finishing a join copies the
 * program's files to the host. The controller is never rolled back.
 */
function afterRestore({ host, cluster, inputs }: AddSituation): OperationRecord | undefined {
    if (!isRestored(host, cluster.helper.clusterId)) return undefined;
    return { id: host.marker?.token ?? "", kind: "add", owner: inputs.owner, target: host.address, baseline: [] };
}

function hasK0sState(host: HostFacts): boolean {
    return unitOf(host) !== undefined || hasK0sData(host);
}

/** A node from this resource's interrupted join is not adopted. The rest of the join runs instead (safety.md 11). */
function continueJoin(
    situation: AddSituation,
    classified: NodeClassification,
    steps: AddSteps,
    record: OperationRecord | undefined,
): AddOutline {
    if (record?.kind !== "add" || steps.kind === "join") return { steps };
    if (hasLostApiServer(situation)) return startOver(situation, record);
    const rest = restOfJoin(situation, classified);
    return rest === undefined ? { steps } : { steps: rest, resumes: record };
}

/** Undefined for a controller without a known member, whose join cannot be continued. */
function restOfJoin({ role }: AddSituation, { verdict }: NodeClassification): RestOfJoin | undefined {
    if (role === "worker") return { kind: "continue-worker" };
    return verdict?.member === undefined ? undefined : { kind: "continue-controller", own: verdict.member };
}

/** True if the worker's API server was removed before the worker had registered. */
function hasLostApiServer(situation: AddSituation): boolean {
    const { host, cluster, nodeName } = situation;
    return nodeOf(host, cluster, nodeName)?.ready !== true && usesGoneController(situation);
}

/** Continues from the state that an interrupted operation left. Undefined if the record does not explain that state. */
function resume(
    situation: AddSituation,
    classified: NodeClassification,
    record: OperationRecord,
): AddOutline | undefined {
    if (isOfAnotherCluster(classified.scenario.scenario)) return undefined;
    const removed = record.kind === "add" ? undefined : afterRemoval(situation, classified, record);
    if (removed !== undefined || record.kind === "remove") return removed;
    return situation.role === "worker" ? startOver(situation, record) : afterJoin(situation, classified, record);
}

/** Plans a join after an interrupted removal that had already reset the host, and left only the EtcdMember object. */
function afterRemoval(
    situation: AddSituation,
    { verdict }: NodeClassification,
    record: OperationRecord,
): AddOutline | undefined {
    if (hasK0sState(situation.host) || verdict?.member !== undefined || !isRemoving(record, verdict?.object?.memberId))
        return undefined;
    return { steps: { kind: "join", cleanStaleObject: true }, resumes: record };
}

/** A join continues by itself once its etcd has started. Before that point it must be rolled back and repeated. */
function afterJoin(
    situation: AddSituation,
    classified: NodeClassification,
    record: OperationRecord,
): AddOutline | undefined {
    // A host without a readable CA (scenario 9) has no verdict yet, but a partial join may have left a member.
    const verdict = classified.verdict ?? verdictOf(situation);
    if (verdict.member === undefined)
        return verdict.verdict === "VerdictClean" ? startOver(situation, record) : undefined;
    if (isInRecordedBaseline(record, verdict.member) || mayBeForeignMember(verdict.member, situation)) return undefined;
    const isStarted = verdict.member.name !== "" && situation.host.data.etcdDatabase;
    if (isStarted && unitOf(situation.host) !== undefined) {
        // The member has started, and the host has its database and service, so the join can continue.
        const rest = restOfJoin(situation, classified);
        return rest === undefined ? undefined : { steps: rest, resumes: record };
    }
    const { undo, ...planOutline } = startOver(situation, record);
    return { ...planOutline, undo: { ...undo, member: verdict.member } };
}

/**
 * True if the member has started and is not proven to be this resource's. Its address may have been reassigned, so it
 * is neither resumed nor rolled back.
 */
function mayBeForeignMember(member: Member, situation: AddSituation): boolean {
    return (
        member.name !== "" &&
        markerOf(situation.host)?.owner !== situation.inputs.owner &&
        !isOwnMember(member, situation)
    );
}

function startOver({ host }: AddSituation, record: OperationRecord): AddOutline & { readonly undo: Undo } {
    return {
        steps: { kind: "join", cleanStaleObject: false },
        undo: { resetHost: hasK0sState(host) },
        resumes: record,
    };
}

/**
 * Refuses a host whose etcd is running but does not respond, because that etcd may belong to a second cluster. A
 * removal can proceed without knowing which cluster it belongs to, but an add cannot (safety.md 2, 9).
 */
function refuseHungEtcd({ targetEtcd }: AddSituation, { verdict }: NodeClassification): Refusal | undefined {
    if (!isSilent(targetEtcd) || verdict?.member?.health === "healthy") return undefined;
    const evidence = [`etcd is running on the host, but did not report its cluster ID: ${targetEtcd.queryFailure}`];
    return refuse("the host's etcd does not respond", evidence, "broken-installation", true);
}

/** Enforces `adopt: "required"` for a new resource. A node that is already in the state may rejoin. */
function refuseJoin({ isNew, inputs }: AddSituation, { steps }: AddOutline): Refusal | undefined {
    if (isNew !== true || inputs.adopt !== "required" || steps.kind !== "join") return undefined;
    return {
        ...refuse('the host is not a node of this cluster yet, and adopt is "required"', []),
        advice: 'Check `host` and `cluster`. To let the host join, set `adopt: "unmarked"`.',
    };
}

function refuseConflicts(situation: AddSituation, { steps, undo }: AddOutline): Refusal | undefined {
    const { host, cluster, nodeName } = situation;
    const owned = ownershipOf(situation);
    // A blank host has nothing to adopt, but its ownership marker file may still show that another resource claims it.
    const needsOwnership = steps.kind !== "join" || owned.whose === "other";
    if (needsOwnership && owned.decision === "refuse") return refuseNotOwned(owned);
    const misnamed = steps.kind === "restart" ? refuseOtherName(situation) : undefined;
    if (misnamed !== undefined) return misnamed;
    const collisions = [
        ...nameCollisions(host, cluster, nodeName),
        ...(steps.kind === "join" ? cloneCollisions(situation) : []),
    ];
    if (collisions.length > 0) return refuse(`the name ${nodeName} is taken`, collisions, "name-taken");
    const unfit = steps.kind === "join" ? refuseFailedHostChecks(situation, undo) : undefined;
    if (unfit !== undefined) return unfit;
    const node = nodeOf(host, cluster, nodeName);
    if (steps.kind !== "join" || node?.ready !== true || node.machineId === host.machineId) return undefined;
    // The Node has this address but another machine ID. If its kubelet is gone, it turns NotReady within a minute.
    const evidence = [`Node ${nodeName} is Ready on machine ${node.machineId}`];
    return refuse(`the name ${nodeName} is taken`, evidence, "name-taken", true);
}

function refuseFailedHostChecks(
    { host, cluster, nodeName, role }: AddSituation,
    undo: Undo | undefined,
): Refusal | undefined {
    // Skip the check for foreign files if an interrupted join is rolled back first. The rollback preserves unknown
    // files and leaves k0s's directories empty.
    const occupied = undo?.resetHost === true ? undefined : refuseForeignContent(host);
    return refuseInvalidNodeName(host, nodeName, role) ?? refuseDuplicateMachineId(host, cluster) ?? occupied;
}

function refuseNotOwned({ why, advice }: AddPlan["ownership"]): Refusal {
    return { ...refuse(`the node is not owned by this resource: ${why}`, [], "other-owner"), ...defined({ advice }) };
}

/** A cloned disk has the same host name and machine ID, so a Node at another address belongs to the original machine. */
function cloneCollisions({ host, cluster, nodeName, state }: AddSituation): string[] {
    const node = nodeOf(host, cluster, nodeName);
    if (node === undefined || node.addresses.length === 0) return [];
    if (shareAddress(node.addresses, addressesOf(host))) return [];
    const isOwn = state?.token !== undefined && annotationOf(node)?.token === state.token;
    return isOwn && !node.ready ? [] : [`Node ${node.name} belongs to the machine at ${node.addresses.join(", ")}`];
}

/** A restart cannot repair a node that is registered under another name. The input must be corrected. */
function refuseOtherName({ host, cluster, nodeName }: AddSituation): Refusal | undefined {
    const own = cluster.nodes.find((node) => isExactNodeOf(host, node));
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

function refuseQuorumRisk(situation: AddSituation, { steps, undo }: AddOutline): Refusal | undefined {
    if (situation.role === "worker" || steps.kind !== "join") return undefined;
    const { inputs } = situation;
    const members = situation.cluster.members.filter((member) => member.id !== undo?.member?.id);
    const unstarted = members.filter((member) => member.name === "");
    if (unstarted.length > 0) {
        const ghosts = unstarted.map(describeMember).join(", ");
        const what = `etcd member ${ghosts} was added and never started`;
        return { ...refuse(what, members.map(describeHealth), "ghost-member"), advice: UNFINISHED_JOIN_ADVICE };
    }
    const permission = mayAdd(additionTo(members, inputs.maxControllers));
    if (permission.ok) return undefined;
    const manual = permission.isLimit ? [] : manualLeaveAdvice(situation.cluster);
    const advice = [permission.advice, ...manual].join(" ");
    const refusal = { ...refuse(permission.why, members.map(describeHealth), "quorum"), advice };
    return permission.isLimit ? { ...refusal, isDefinitive: true } : refusal;
}

function toPlan(
    situation: AddSituation,
    classified: NodeClassification,
    { steps, undo, resumes }: AddOutline,
): AddPlan {
    return {
        kind: "add",
        steps,
        scenario: classified.scenario.scenario,
        verdict: classified.verdict,
        ownership: ownershipOf(situation),
        // `baseline` lists the etcd members from before the operation. It is empty only for a bootstrap or a restore,
        // which always finish as a resumed join, so there is no interruption to report.
        notes:
            resumes === undefined || resumes.baseline.length === 0
                ? []
                : [`resuming interrupted operation ${resumes.id} (${resumes.kind})`],
        // Before rolling a join back, recheck only if k0s is still starting. Otherwise the join cannot progress.
        shouldRecheck:
            undo === undefined ? isTransientClassification(classified) : classified.scenario.isTransientState,
        ...defined({ undo, resumes }),
    };
}
