/**
 * Decides how a host becomes a node of the cluster. A blank host joins. A host that is already a node is adopted. A
 * host that an interrupted run left half joined either finishes that join, or is rolled back and joins again.
 *
 * Terms:
 * - The "scenario" classifies the host and its Kubernetes objects. The "verdict" classifies its etcd membership.
 *   Together they select a cell of the decision table in node-matrix.md. A cell gives the steps, or refuses.
 * - The "token" is a unique ID that the node got when it was created. The marker holds the token and the `owner`, and
 *   annotations on the Node repeat both values.
 * - An operation writes a "record" before its first change, so that a later run can resume it. Records are stored in
 *   the marker and on the Lease that serves as the lock. A record's "baseline" lists the etcd members that existed
 *   before the operation.
 * - `cluster.helperController` describes the existing controller through which the cluster was inspected.
 */
import { adviceText } from "../../basics/errors";
import { omitUndefined } from "../../basics/omit-undefined";
import { nodeKindOf } from "../../model/inputs";
import { addressesOf, haveCommonAddress } from "../../model/addresses";
import { isRestoredController } from "../../model/recovery/restore";
import { describeMember } from "../health/cluster-health";
import { nameCollisions, refuseInvalidNodeName, refuseDuplicateMachineId } from "../host/collisions";
import { refuseForeignContent } from "../host/directories";
import { ownershipMarkerOf, determineOwnership } from "../identity/identity";
import { refuseMovedController } from "../etcd/moved-controller";
import { lookUpMatrixCell } from "../tables/matrix";
import {
    toMemberAddition,
    ownershipAnnotationsOf,
    describeMemberHealth,
    isTransientClassification,
    classifyNode,
    type NodeClassification,
    refusalForMatrixCell,
    refuseUnlistedMember,
    refuseWrongHost,
} from "../plans/plan-common";
import type { AddPlan, ReachableSituation, PartialJoinCleanup } from "../plans/plan-types";
import { isWipedMember, rebuildAdvice } from "../dead-nodes/wiped-nodes";
import { manualLeaveAdvice } from "./leave-advice";
import { UNFINISHED_JOIN_ADVICE, mayAdd } from "../etcd/quorum";
import { type Refusal, refuse } from "../plans/refusal";
import { isExactNodeOf, findNodeOfHost, hasEarlierKubelet } from "../identity/scenario";
import { isEtcdUnresponsive } from "../etcd/unresponsive-etcd";
import {
    type AddOutline,
    continueJoinIfInterrupted,
    findResumableOperation,
    joinRecordForRestoredHost,
    planResumption,
} from "./resume-add";

const FINISH_REMOVAL_ADVICE = adviceText([
    "This node's removal was interrupted.",
    "To finish it, run `pulumi up` with the program that dropped this host. The host can then join again.",
]);

/**
 * Plans a join or an adoption, or refuses it. Changes nothing. Wrong roles and separate etcd clusters are refused
 * first. Then the steps are chosen, and checked for conflicts of ownership, names and addresses, and for quorum.
 */
export function planAdd(situation: ReachableSituation): AddPlan | Refusal {
    const classification = refuseWrongHost(situation) ?? classifyNode(situation);
    if (!("scenario" in classification)) return classification;
    const planOutline = refuseUnlistedMember(situation, classification) ?? chooseOutline(situation, classification);
    // Only a refusal has `what`. If the controller's address has changed, report that more specific cause instead.
    if ("what" in planOutline) return refuseMovedController(situation.host, situation.cluster) ?? planOutline;
    return (
        refuseHungEtcd(situation, classification) ??
        refuseJoinIfAdoptRequired(situation, planOutline) ??
        refuseConflicts(situation, planOutline) ??
        refuseQuorumRisk(situation, planOutline) ??
        toPlan(situation, classification, planOutline)
    );
}

/**
 * Takes the steps from the decision table. The table's refusal is overridden if this resource's interrupted operation
 * explains the host's state. For example, c2 looks like a broken installation if Pulumi was killed while c2 was
 * joining. The record of that join allows finishing it or rolling it back.
 */
function chooseOutline(situation: ReachableSituation, classification: NodeClassification): AddOutline | Refusal {
    const cell = lookUpMatrixCell(
        classification.scenario.scenario,
        classification.verdict?.verdict,
        nodeKindOf(situation.role),
        "add",
    );
    const record = findResumableOperation(situation);
    if (cell.action.kind === "add") {
        const recordToResume = record ?? joinRecordForRestoredHost(situation);
        return continueJoinIfInterrupted(situation, classification, cell.action.steps, recordToResume);
    }
    const resumed = record === undefined ? undefined : planResumption(situation, classification, record);
    const advice = record?.kind === "remove" ? FINISH_REMOVAL_ADVICE : undefined;
    return resumed ?? { ...refusalForMatrixCell(cell, classification), ...omitUndefined({ advice }) };
}

/**
 * Refuses a host whose etcd is running but does not respond, because that etcd may belong to a second cluster. A
 * removal can proceed without knowing which cluster it belongs to, but an add cannot (safety.md 2, 9).
 */
function refuseHungEtcd({ targetEtcd }: ReachableSituation, { verdict }: NodeClassification): Refusal | undefined {
    if (!isEtcdUnresponsive(targetEtcd) || verdict?.member?.health === "healthy") return undefined;
    const evidence = [`etcd is running on the host, but did not report its cluster ID: ${targetEtcd.queryFailure}`];
    // With `shouldRecheck`, the caller plans again for a limited time before it fails.
    return {
        ...refuse("the host's etcd does not respond", evidence, { topic: "broken-installation" }),
        shouldRecheck: true,
    };
}

/** Enforces `adopt: "required"` for a new resource. A node that is already in the state may rejoin. */
function refuseJoinIfAdoptRequired({ isNew, inputs }: ReachableSituation, { steps }: AddOutline): Refusal | undefined {
    if (isNew !== true || inputs.adopt !== "required" || steps.kind !== "join") return undefined;
    return {
        ...refuse('the host is not a node of this cluster yet, and adopt is "required"', []),
        advice: adviceText(["Check `host` and `cluster`.", 'To let the host join, set `adopt: "unmarked"`.']),
    };
}

/** Refuses if this resource may not own the node, if the Node name is taken, or if the host is unfit for a join. */
function refuseConflicts(situation: ReachableSituation, { steps, undo }: AddOutline): Refusal | undefined {
    const { host, cluster, nodeName } = situation;
    const isJoin = steps.kind === "join";
    const nodeOwnership = ownershipOf(situation);
    // A blank host has nothing to adopt, but its marker may still show that another resource claims it.
    const needsOwnership = !isJoin || nodeOwnership.ownedBy === "other";
    if (needsOwnership && nodeOwnership.decision === "refuse") return refuseNotOwned(nodeOwnership);
    const nameRefusal = steps.kind === "restart" ? refuseNodeNameMismatch(situation) : undefined;
    if (nameRefusal !== undefined) return nameRefusal;
    const collisions = nameCollisions(host, cluster, nodeName).concat(isJoin ? cloneCollisions(situation) : []);
    if (collisions.length > 0) return refuse(`the name ${nodeName} is taken`, collisions, "name-taken");
    if (!isJoin) return undefined;
    return refuseFailedHostChecks(situation, undo) ?? refuseReadyNodeOfOtherMachine(situation);
}

/** Refuses if a Ready Node has this host's address but its kubelet runs elsewhere. */
function refuseReadyNodeOfOtherMachine({ host, cluster, nodeName }: ReachableSituation): Refusal | undefined {
    const node = findNodeOfHost(host, cluster, nodeName);
    if (node?.ready !== true || !hasEarlierKubelet(host, node)) return undefined;
    const evidence = [`Node ${nodeName} is Ready on machine ${node.machineId || "without an ID"}`];
    // If that Node's kubelet is gone, the Node turns NotReady within a minute.
    return { ...refuse(`the name ${nodeName} is taken`, evidence, "name-taken"), shouldRecheck: true };
}

function refuseFailedHostChecks(
    { host, cluster, nodeName, role }: ReachableSituation,
    undo: PartialJoinCleanup | undefined,
): Refusal | undefined {
    // Skip the check for foreign files if an interrupted join is rolled back first. The rollback preserves unknown
    // files and leaves k0s's directories empty.
    const foreignFilesRefusal = undo?.resetHost === true ? undefined : refuseForeignContent(host);
    return (
        refuseInvalidNodeName(host, nodeName, role) ?? refuseDuplicateMachineId(host, cluster) ?? foreignFilesRefusal
    );
}

function refuseNotOwned({ why, advice }: AddPlan["ownership"]): Refusal {
    return {
        ...refuse(`the node is not owned by this resource: ${why}`, [], "other-owner"),
        ...omitUndefined({ advice }),
    };
}

/**
 * Detects a cloned machine. A clone has the same host name and machine ID as the original, so it matches the original's
 * Node. Only the addresses tell the two machines apart.
 */
function cloneCollisions({ host, cluster, nodeName, state }: ReachableSituation): string[] {
    const node = findNodeOfHost(host, cluster, nodeName);
    if (node === undefined || node.addresses.length === 0) return [];
    if (haveCommonAddress(node.addresses, addressesOf(host))) return [];
    // Exception: a NotReady Node with this resource's token is the resource's own Node at a former address.
    const hasStoredToken = state?.token !== undefined && ownershipAnnotationsOf(node)?.token === state.token;
    return hasStoredToken && !node.ready
        ? []
        : [`Node ${node.name} belongs to the machine at ${node.addresses.join(", ")}`];
}

/** A restart cannot repair a node that is registered under another name. The input must be corrected. */
function refuseNodeNameMismatch({ host, cluster, nodeName }: ReachableSituation): Refusal | undefined {
    const registeredNode = cluster.nodes.find((node) => isExactNodeOf(host, node));
    if (registeredNode === undefined || registeredNode.name === nodeName) return undefined;
    const evidence = [
        `k0s is running on the host, which is registered as Node ${registeredNode.name}; to adopt it, set nodeName: ` +
            `"${registeredNode.name}"`,
    ];
    return refuse(`this machine is Node ${registeredNode.name}, not ${nodeName}`, evidence, "name-taken");
}

function ownershipOf({ host, cluster, nodeName, state, inputs }: ReachableSituation): AddPlan["ownership"] {
    // A restored controller's marker names only a placeholder owner. Ignore that marker, and allow the adoption
    // whatever the `adopt` input specifies. "unmarked" adopts a node unless another resource owns it.
    const isRestoredHost = isRestoredController(host, cluster.helperController.clusterId);
    return determineOwnership(
        isRestoredHost ? undefined : ownershipMarkerOf(host),
        ownershipAnnotationsOf(findNodeOfHost(host, cluster, nodeName)),
        {
            owner: inputs.owner,
            adopt: isRestoredHost ? "unmarked" : inputs.adopt,
            ...omitUndefined({ token: state?.token }),
        },
    );
}

function refuseQuorumRisk(situation: ReachableSituation, { steps, undo }: AddOutline): Refusal | undefined {
    if (situation.role === "worker" || steps.kind !== "join") return undefined;
    const { inputs } = situation;
    const members = situation.cluster.members.filter((member) => member.id !== undo?.member?.id);
    const unstarted = members.filter((member) => member.name === "");
    if (unstarted.length > 0) {
        const ghosts = unstarted.map(describeMember).join(", ");
        const what = `etcd member ${ghosts} was added and never started`;
        return { ...refuse(what, members.map(describeMemberHealth), "ghost-member"), advice: UNFINISHED_JOIN_ADVICE };
    }
    const quorumDecision = mayAdd(toMemberAddition(members, inputs.maxControllers));
    if (quorumDecision.ok) return undefined;
    const leaveAdvice = quorumDecision.isLimit ? [] : manualLeaveAdvice(situation.cluster);
    const isRebuildDue = !quorumDecision.isLimit && members.some(({ id }) => isWipedMember(id, situation.cluster));
    const advice = [isRebuildDue ? rebuildAdvice(situation.cluster) : quorumDecision.advice, ...leaveAdvice].join("\n");
    const refusal = { ...refuse(quorumDecision.why, members.map(describeMemberHealth), "quorum"), advice };
    // `isLimit` means that `maxControllers` would be exceeded.
    return quorumDecision.isLimit ? { ...refusal, failsWithoutWaiting: true } : refusal;
}

function toPlan(
    situation: ReachableSituation,
    classification: NodeClassification,
    { steps, undo, resumedOperation }: AddOutline,
): AddPlan {
    // Creating a cluster and restoring a backup always finish as a resumed join, although nothing was interrupted.
    // Only their records have an empty baseline.
    const wasInterrupted = resumedOperation !== undefined && resumedOperation.baseline.length > 0;
    return {
        kind: "add",
        steps,
        scenario: classification.scenario.scenario,
        verdict: classification.verdict,
        ownership: ownershipOf(situation),
        notes: wasInterrupted
            ? [`resuming interrupted operation ${resumedOperation.id} (${resumedOperation.kind})`]
            : [],
        // `shouldRecheck` makes the caller wait and plan again, because the state may be transient. A rollback waits
        // only while k0s is still starting, because only then can the join still complete by itself.
        shouldRecheck:
            undo === undefined ? isTransientClassification(classification) : classification.scenario.isTransientState,
        ...omitUndefined({ undo, resumedOperation }),
    };
}
