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
import { adviceText, RefusedError } from "../../basics/errors";
import { type ClusterFacts, memberIdToHex } from "../../model/cluster";
import { readCluster } from "../../cluster/cluster-view";
import type { Operation } from "../operation";
import { requireDead } from "./verify-dead";
import { retrying } from "../../basics/retry";
import { assumeRecovery } from "../../decide/health/recovering-members";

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
    const protocol = membershipProtocolOf(operation.cluster.helperControllerFacts.k0sVersion);
    await requireQuorum(
        operation,
        stage,
        (facts) => {
            const member = facts.members.find((candidate) => candidate.id === id);
            if (member === undefined) return undefined;
            const removal = toMemberRemoval(member, facts.members, operation.inputs.cluster.minControllers);
            const decision = mayRemove(removal);
            // "member-remove" calls etcd through another controller and needs no further check.
            if (!decision.ok || method === "member-remove") return decision;
            // "spec-leave" asks k0s to remove the member. k0s may stop the member before its removal is committed, so recheck
            // that the remaining members could commit it.
            if (chooseLeaveMethod({ ...removal, protocol, hasEtcdMember: true }) === method) return decision;
            return {
                ok: false,
                why: "etcd could not commit the removal if it stopped first",
                advice: RECOVER_OTHERS_ADVICE,
            };
        },
        id,
    );
}

/** A join needs every member healthy at the moment it starts. */
export function requireJoinable(operation: Operation, stage: string): Promise<void> {
    const { maxControllers } = operation.inputs.cluster;
    return requireQuorum(operation, stage, ({ members }) => mayAdd(toMemberAddition(members, maxControllers)));
}

/** Throws unless `decide` permits the step. Waits for members that may only be restarting. */
function requireQuorum(
    operation: Operation,
    stage: string,
    decide: (facts: ClusterFacts) => QuorumDecision | undefined,
    departingId?: bigint,
): Promise<void> {
    const check = async (): Promise<void> => {
        const facts = await requireUnchangedMembership(operation, stage);
        // The machine that was presumed dead may have come back during the backup that precedes the removal.
        if (operation.presumedDeadNode !== undefined && facts.members.some(({ id }) => id === departingId))
            requireDead(operation, operation.presumedDeadNode, facts);
        const decision = decide(facts);
        if (decision?.ok !== false) return;
        const recovered = assumeRecovery(facts);
        throw new RefusedError({
            stage,
            host: operation.inputs.host,
            what: decision.why,
            evidence: facts.members.map(describeMemberHealth),
            advice: adviceText([
                "This changed while the operation was under way; etcd was not touched.",
                decision.advice,
                "Then run again.",
            ]),
            concern: "quorum",
            isTransient: recovered !== undefined && decide(recovered)?.ok === true,
        });
    };
    return retrying(check, { waits: true, firstPause: false });
}

function formatMemberIds(members: readonly { readonly id: bigint }[]): string {
    return members
        .map((member) => memberIdToHex(member.id))
        .sort()
        .join(", ");
}
