import { Deadline } from "../../basics/deadline";
import { membershipProtocolOf } from "../../decide/state/era";
import { additionTo, describeHealth, removalOf } from "../../decide/plans/plan-common";
import {
    howToLeave,
    type LeaveMethod,
    mayAdd,
    mayRemove,
    RECOVER_OTHERS,
    type Permission,
} from "../../decide/plans/quorum";
import { RefusedError } from "../../basics/errors";
import { type ClusterFacts, type Member, memberIdToHex } from "../../model/cluster";
import { readCluster } from "../../cluster/cluster-view";
import type { Operation } from "../operation";
import { requireDead } from "./prove-dead";

const READ_SECONDS = 30;

/**
 * Call immediately before an irreversible step. Verifies that the lock is still held and that etcd's member list has
 * not changed since the operation was planned (safety.md 7, 14). Returns the current cluster state, including each
 * member's health.
 */
export async function requireUnchangedMembership(operation: Operation, stage: string): Promise<ClusterFacts> {
    const { held, cluster } = operation;
    await held.assertHeld();
    const facts = await readCluster(cluster, { lease: held.lease }, Deadline.afterSeconds(READ_SECONDS));
    // The read takes time, during which this process may have been suspended.
    await held.assertHeld();
    const now = ids(facts.members);
    const then = ids(operation.clusterFacts.members);
    if (now === then) return facts;
    throw new RefusedError({
        stage,
        host: operation.inputs.host,
        what: `the etcd members changed since the operation was planned: ${then} then, ${now} now`,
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
    if (operation.presumedDead !== undefined) requireDead(operation, operation.presumedDead, facts);
    const removal = removalOf(member, members, operation.inputs.cluster.minControllers);
    requirePermission(operation, stage, members, mayRemove(removal));
    // The planned way of leaving etcd depends on the other members' health too, so check that it still applies.
    const era = membershipProtocolOf(operation.cluster.helperFacts.k0sVersion);
    if (method === "member-remove" || howToLeave({ ...removal, era, hasObject: true }) === method) return;
    requirePermission(operation, stage, members, {
        ...{ ok: false, why: "etcd could not commit the removal if it stopped first" },
        advice: RECOVER_OTHERS,
    });
}

/** A join needs every member healthy at the moment it starts. */
export async function requireJoinable(operation: Operation, stage: string): Promise<void> {
    const { members } = await requireUnchangedMembership(operation, stage);
    const { maxControllers } = operation.inputs.cluster;
    requirePermission(operation, stage, members, mayAdd(additionTo(members, maxControllers)));
}

function requirePermission(
    { inputs }: Operation,
    stage: string,
    members: readonly Member[],
    permission: Permission,
): void {
    if (permission.ok) return;
    throw new RefusedError({
        stage,
        host: inputs.host,
        what: permission.why,
        output: members.map(describeHealth).join("\n"),
        advice: `This changed while the operation was under way; etcd was not touched. ${permission.advice} Then run again.`,
        topic: "quorum",
    });
}

function ids(members: readonly { readonly id: bigint }[]): string {
    return members
        .map((member) => memberIdToHex(member.id))
        .sort()
        .join(", ");
}
