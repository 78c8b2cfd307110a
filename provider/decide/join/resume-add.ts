/** Plans the add of a host that an interrupted join or removal has left half done. plan-add.ts explains the terms. */
import { omitUndefined } from "../../basics/omit-undefined";
import type { Member } from "../../model/cluster";
import type { HostFacts, OperationRecord } from "../../model/host";
import { nodeKindOf } from "../../model/inputs";
import { isRestoredController } from "../../model/recovery/restore";
import { checkHostOwnership, ownershipMarkerOf } from "../identity/identity";
import { isOwnMember } from "../etcd/member-ownership";
import { findNodeOfHost, hasK0sData, isForeignClusterScenario, k0sUnitOf } from "../identity/scenario";
import type { AddSteps } from "../tables/matrix-steps";
import { repairRowFor } from "../tables/repair-table";
import {
    type NodeClassification,
    interruptedMembershipChange,
    isRemovalOfMember,
    verdictOf,
    wasMemberBeforeOperation,
} from "../plans/plan-common";
import type { AddPlan, PartialJoinCleanup, ReachableSituation, RemainingJoinSteps } from "../plans/plan-types";
import { usesRemovedController } from "../api-access/stranded-workers";

/** The planned steps, before the ownership and quorum checks. */
export interface AddOutline {
    /**
     * `steps.kind` is "join" for a fresh installation, and "continue-…" for the rest of an interrupted join. The other
     * kinds adopt an existing node; "restart" first restarts k0s so that the Node registers.
     */
    readonly steps: AddPlan["steps"];
    /** The leftovers of an interrupted join, which are rolled back before the steps run. */
    readonly undo?: PartialJoinCleanup;
    /** The interrupted operation that this plan finishes or repeats. */
    readonly resumedOperation?: OperationRecord;
}

/**
 * Finds the record of this resource's interrupted operation. A record on the Lease identifies the host only by its
 * address, and another machine may have that address by now. So if the host has a k0s service or data, the record
 * counts only if this resource provably owns the host (safety.md 4).
 */
export function findResumableOperation(situation: ReachableSituation): OperationRecord | undefined {
    const { host, cluster, state, inputs } = situation;
    const isOwnedHost =
        ownershipMarkerOf(host)?.owner === inputs.owner ||
        checkHostOwnership(host, state, cluster.helperController).isOwned;
    return isOwnedHost || !hasK0sServiceOrData(host) ? interruptedMembershipChange(situation) : undefined;
}

/**
 * Makes up a join record for a controller that `pulumi-mke restore` created. The controller still needs the Pulumi
 * program's files, and the last steps of a join copy them. This record never leads to a rollback.
 */
export function joinRecordForRestoredHost({ host, cluster, inputs }: ReachableSituation): OperationRecord | undefined {
    if (!isRestoredController(host, cluster.helperController.clusterId)) return undefined;
    return { id: host.marker?.token ?? "", kind: "add", owner: inputs.owner, target: host.address, baseline: [] };
}

function hasK0sServiceOrData(host: HostFacts): boolean {
    return k0sUnitOf(host) !== undefined || hasK0sData(host);
}

/**
 * Returns the table's `steps`, unless they would adopt a node whose join this resource has not finished. In that case
 * the join is resumed instead (safety.md 11).
 */
export function continueJoinIfInterrupted(
    situation: ReachableSituation,
    classification: NodeClassification,
    steps: AddSteps,
    record: OperationRecord | undefined,
): AddOutline {
    if (record?.kind !== "add" || steps.kind === "join") return { steps };
    if (hasLostApiServer(situation)) return planRollbackAndRejoin(situation, record);
    const remainingSteps = remainingJoinSteps(situation, classification);
    return remainingSteps === undefined ? { steps } : { steps: remainingSteps, resumedOperation: record };
}

/** Returns undefined for a controller without a known etcd member, because its join cannot be continued. */
function remainingJoinSteps(
    { role }: ReachableSituation,
    { verdict }: NodeClassification,
): RemainingJoinSteps | undefined {
    if (role === "worker") return { kind: "continue-worker" };
    return verdict?.member === undefined ? undefined : { kind: "continue-controller", ownMember: verdict.member };
}

/** True if the worker has no Ready Node, and the controller that it uses as its API server has been removed. */
function hasLostApiServer(situation: ReachableSituation): boolean {
    const { host, cluster, nodeName } = situation;
    return findNodeOfHost(host, cluster, nodeName)?.ready !== true && usesRemovedController(situation);
}

/** Continues from the state that an interrupted operation left. Undefined if the record does not explain that state. */
export function planResumption(
    situation: ReachableSituation,
    classification: NodeClassification,
    record: OperationRecord,
): AddOutline | undefined {
    if (isForeignClusterScenario(classification.scenario.scenario)) return undefined;
    // The record is of an "add", a "remove" or a "rebuild". A rebuild is a removal followed by a join, so it may have
    // been interrupted in either half.
    if (record.kind === "remove")
        return (
            planAfterPartialRemoval(situation, classification, record) ??
            planAfterStop(situation, classification, record)
        );
    if (record.kind !== "add") {
        const rejoinOutline = planAfterPartialRemoval(situation, classification, record);
        if (rejoinOutline !== undefined) return rejoinOutline;
    }
    return situation.role === "worker"
        ? planRollbackAndRejoin(situation, record)
        : planAfterPartialJoin(situation, classification, record);
}

/**
 * Plans a join after an interrupted removal that had already removed the etcd member and reset the host. Only k0s's
 * EtcdMember object (`verdict.object`) is left. `cleanStaleObject` makes the join delete that object first.
 */
function planAfterPartialRemoval(
    situation: ReachableSituation,
    { verdict }: NodeClassification,
    record: OperationRecord,
): AddOutline | undefined {
    if (hasK0sServiceOrData(situation.host) || verdict?.member !== undefined) return undefined;
    if (!isRemovalOfMember(record, verdict?.object?.memberId)) return undefined;
    return { steps: { kind: "join", cleanStaleObject: true }, resumedOperation: record };
}

/**
 * Takes back a host that this resource's removal has stopped or removed from etcd. For example, w3 replaces w1, the run is killed
 * during w1's delete, and the user reverts the program. Pulumi then creates w1 anew before it retries that delete.
 */
function planAfterStop(
    situation: ReachableSituation,
    { scenario: { scenario }, verdict = verdictOf(situation) }: NodeClassification,
    record: OperationRecord,
): AddOutline | undefined {
    const { host, cluster, nodeName, role } = situation;
    if (ownershipMarkerOf(host)?.operation?.id !== record.id) return undefined;
    const isStopped = host.status.state !== "responding";
    const isWorker = role === "worker";
    const hasOwnData = isWorker || (host.data.etcdDatabase && isRemovalOfMember(record, verdict.member?.id));
    const { action } = repairRowFor(scenario, verdict.verdict, nodeKindOf(role));
    if (isStopped && action === "start" && hasOwnData && k0sUnitOf(host) !== undefined)
        return { steps: { kind: "start", cleanStaleObject: false } };
    const node = findNodeOfHost(host, cluster, nodeName);
    const { etcdIds } = host.data;
    // Only etcd's data proves that a host which runs k0s, or has a Node, is past the point of no return.
    const isRemoved =
        etcdIds === undefined ? isStopped && node === undefined : isRemovalOfMember(record, etcdIds.memberId);
    if (verdict.member !== undefined || !isRemoved) return undefined;
    const hasLeft = verdict.verdict === "VerdictClean" || isRemovalOfMember(record, verdict.object?.memberId);
    return hasLeft ? planRollbackAndRejoin(situation, record, omitUndefined({ node })) : undefined;
}

/**
 * Plans for a controller whose join was interrupted. Once the controller's etcd has started, the join can continue.
 * Before that point, the join must be rolled back and repeated. Returns undefined if the interrupted join does not
 * explain the etcd membership.
 */
function planAfterPartialJoin(
    situation: ReachableSituation,
    classification: NodeClassification,
    record: OperationRecord,
): AddOutline | undefined {
    // A host without a readable CA (scenario 9) has no verdict yet, but a partial join may have left a member.
    const verdict = classification.verdict ?? verdictOf(situation);
    // "VerdictClean" means that the host has neither an etcd member nor an EtcdMember object.
    if (verdict.member === undefined)
        return verdict.verdict === "VerdictClean" ? planRollbackAndRejoin(situation, record) : undefined;
    // Never touch a member that existed before the interrupted join, or that may belong to another machine.
    if (wasMemberBeforeOperation(record, verdict.member) || mayBeForeignMember(verdict.member, situation))
        return undefined;
    // An etcd member has no name until it has started.
    const isStarted = verdict.member.name !== "" && situation.host.data.etcdDatabase;
    if (isStarted && k0sUnitOf(situation.host) !== undefined) {
        // The member has started, and the host has its database and service, so the join can continue.
        const remainingSteps = remainingJoinSteps(situation, classification);
        return remainingSteps === undefined ? undefined : { steps: remainingSteps, resumedOperation: record };
    }
    return planRollbackAndRejoin(situation, record, { member: verdict.member });
}

/**
 * True if the etcd member has started, and nothing proves that it belongs to this resource. A matching address is no
 * proof, because addresses get reassigned.
 */
function mayBeForeignMember(member: Member, situation: ReachableSituation): boolean {
    return (
        member.name !== "" &&
        ownershipMarkerOf(situation.host)?.owner !== situation.inputs.owner &&
        !isOwnMember(member, situation)
    );
}

function planRollbackAndRejoin(
    { host }: ReachableSituation,
    record: OperationRecord,
    leftovers: Omit<PartialJoinCleanup, "resetHost"> = {},
): AddOutline {
    return {
        steps: { kind: "join", cleanStaleObject: false },
        undo: { resetHost: hasK0sServiceOrData(host), ...leftovers },
        resumedOperation: record,
    };
}
