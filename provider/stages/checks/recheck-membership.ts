import { Deadline } from "../../basics/deadline";
import { membershipProtocolOf } from "../../decide/etcd/membership-protocol";
import { toMemberAddition, describeMemberHealth, toMemberRemoval } from "../../decide/plans/plan-common";
import {
    chooseLeaveMethod,
    type LeaveMethod,
    mayAdd,
    mayRemove,
    RECOVER_OTHERS_ADVICE,
    type QuorumDecision,
} from "../../decide/etcd/quorum";
import { RefusedError } from "../../basics/errors";
import { type ClusterFacts, type Member, memberIdToHex } from "../../model/cluster";
import { readCluster } from "../../cluster/cluster-view";
import type { Operation } from "../operation";
import { requireDead } from "./verify-dead";

const READ_SECONDS = 30;

/**
 * Call immediately before an irreversible step. Verifies that the lock is still held and that etcd's member list has
 * not changed since the operation was planned (safety.md 7, 14). Returns the current cluster state, including each
 * member's health.
 */
export async function requireUnchangedMembership(operation: Operation, stage: string): Promise<ClusterFacts> {
    const { heldLock, cluster } = operation;
    await heldLock.assertHeld();
    const facts = await readCluster(cluster, { lease: heldLock.lease }, Deadline.afterSeconds(READ_SECONDS));
    // The read takes time, during which this process may have been suspended.
    await heldLock.assertHeld();
    const currentIds = formatMemberIds(facts.members);
    const plannedIds = formatMemberIds(operation.clusterFacts.members);
    if (currentIds === plannedIds) return facts;
    throw new RefusedError({
        stage,
        host: operation.inputs.host,
        what: `the etcd members changed since the operation was planned: ${plannedIds} then, ${currentIds} now`,
        advice: "Another client is changing this cluster. etcd was not touched; run again when that change is complete.",
    });
}

/**
 * Runs `requireUnchangedMembership`, and rechecks that the removal keeps quorum, because another controller may have
 * died during the drain (safety.md 8).
 */
export async function requireRemovable(
    operation: Operation,
    stage: string,
    id: bigint,
    method: LeaveMethod,
): Promise<void> {
    const facts = await requireUnchangedMembership(operation, stage);
    const { members } = facts;
    const member = members.find((candidate) => candidate.id === id);
    if (member === undefined) return;
    // The machine that was presumed dead may have come back during the backup that precedes the removal.
    if (operation.presumedDeadNode !== undefined) requireDead(operation, operation.presumedDeadNode, facts);
    const removal = toMemberRemoval(member, members, operation.inputs.cluster.minControllers);
    throwIfRefused(operation, stage, members, mayRemove(removal));
    const protocol = membershipProtocolOf(operation.cluster.helperControllerFacts.k0sVersion);
    // "member-remove" calls etcd through another controller and needs no further check.
    if (method === "member-remove") return;
    // "spec-leave" asks k0s to remove the member. k0s may stop the member before its removal is committed, so recheck
    // that the remaining members could commit it.
    const isMethodStillSafe = chooseLeaveMethod({ ...removal, protocol, hasEtcdMember: true }) === method;
    if (isMethodStillSafe) return;
    throwIfRefused(operation, stage, members, {
        ok: false,
        why: "etcd could not commit the removal if it stopped first",
        advice: RECOVER_OTHERS_ADVICE,
    });
}

/** A join needs every member healthy at the moment it starts. */
export async function requireJoinable(operation: Operation, stage: string): Promise<void> {
    const { members } = await requireUnchangedMembership(operation, stage);
    const { maxControllers } = operation.inputs.cluster;
    throwIfRefused(operation, stage, members, mayAdd(toMemberAddition(members, maxControllers)));
}

function throwIfRefused(
    { inputs }: Operation,
    stage: string,
    members: readonly Member[],
    decision: QuorumDecision,
): void {
    if (decision.ok) return;
    throw new RefusedError({
        stage,
        host: inputs.host,
        what: decision.why,
        output: members.map(describeMemberHealth).join("\n"),
        advice: `This changed while the operation was under way; etcd was not touched. ${decision.advice} Then run again.`,
        topic: "quorum",
    });
}

function formatMemberIds(members: readonly { readonly id: bigint }[]): string {
    return members
        .map((member) => memberIdToHex(member.id))
        .sort()
        .join(", ");
}
