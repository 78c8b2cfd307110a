import type { Host } from "../../adapters/host";
import { connectEtcd } from "../../adapters/etcd/client";
import { LEAVE_ANNOTATION, LEAVE_OPERATION_ANNOTATION } from "../../decide/etcd/etcd-verdict";
import { type Deadline, type PollResult, waitFor } from "../../basics/deadline";
import { findCause, RefusedError, MAY_PASS, reasonOf, recover } from "../../basics/errors";
import { formatMessage } from "../../basics/message";
import { type EtcdMemberObject, type Member, memberIdToHex } from "../../model/cluster";
import { readMembers } from "../../cluster/members";
import type { HostOperation, Operation } from "../operation";
import { requireRemovable } from "../checks/recheck-membership";
import { loggedStage, nothingToDo, stage } from "../stage";
import { COMMAND_SECONDS, commandDeadline, scaledDeadline } from "../timing";
import { withoutWaiting } from "../../basics/retry-scope";

const STAGE = "leaving etcd";
/**
 * Milliseconds after which a leave (a removal requested through an EtcdMember's `spec.leave`) counts as stuck. It
 * normally takes 2–12 s (observed.md 2).
 */
const LEAVE_STUCK_AFTER_MS = 60_000;

const LEADERSHIP_STAGE = "moving etcd leadership";
/** How long the helper may take to report a transfer that the old leader has confirmed. */
const NEW_LEADER_SECONDS = 10;

/**
 * If the target is etcd's leader, moves leadership to another voter. Without this, the API stalled for 7 s
 * (observed.md 4). Nothing else depends on it, so the operation continues once each voter has been tried.
 */
export const moveEtcdLeadership = stage(
    LEADERSHIP_STAGE,
    COMMAND_SECONDS,
    async (operation: Operation, target: Host, member: Member) => {
        const { cluster, clusterFacts, log } = operation;
        const isLeader = async (): Promise<boolean> => (await cluster.etcd.status()).leaderId === member.id;
        if (!(await isLeader())) return nothingToDo("the target is not the leader");
        // The helper is the best choice, because it stays. But another controller's update may restart its own helper.
        const helperId = cluster.helperControllerFacts.memberId;
        const voters = clusterFacts.members.filter(({ learner, health }) => !learner && health === "healthy");
        const successorIds = [...new Set([helperId, ...voters.map(({ id }) => id)])].filter((id) => id !== member.id);
        const failures: string[] = [];
        for (const id of successorIds) {
            const transfer = transferLeadership(operation, target, member, id).then(() => undefined);
            const failure = await recover(transfer, [...MAY_PASS, "api-rejected"], reasonOf);
            if (failure === undefined)
                return `${id === helperId ? cluster.helperController.address : "another member"} leads now`;
            if (!(await isLeader())) return "the target is no longer the leader";
            failures.push(failure);
        }
        if (failures.length > 0) {
            const what = "no member took over etcd's leadership, so the API may pause for some seconds";
            log.warn(formatMessage({ what, evidence: failures }));
        }
        return nothingToDo("no other member can lead");
    },
);

/** Only the leader's own etcd can transfer the leadership. */
async function transferLeadership(
    { cluster, inputs }: Operation,
    target: Host,
    leader: Member,
    successorId: bigint,
): Promise<void> {
    const etcd = await connectEtcd(target, inputs.dataDir, scaledDeadline(COMMAND_SECONDS, inputs));
    await etcd.moveLeader(successorId).finally(() => etcd.close());
    await waitFor<true>({
        stage: LEADERSHIP_STAGE,
        host: target.address,
        deadline: scaledDeadline(NEW_LEADER_SECONDS, inputs),
        isUninterruptible: true,
        poll: async () => {
            const { leaderId } = await cluster.etcd.status();
            return leaderId !== undefined && leaderId !== leader.id
                ? { done: true }
                : { pendingReason: "it is still the leader" };
        },
    });
}

/** `moveEtcdLeadership` connects to the leader's own etcd, but only after the drain. */
export async function requireForwardingOnLeader(
    { cluster, target, inputs }: HostOperation,
    { id }: Member,
): Promise<void> {
    try {
        if ((await cluster.etcd.status()).leaderId !== id) return;
        const etcd = await connectEtcd(target, inputs.dataDir, commandDeadline());
        await etcd.status().finally(() => etcd.close());
    } catch (error) {
        // Any other failure may pass before the member leaves.
        const forwardingError = findCause(error, ({ kind }) => kind === "no-forwarding");
        if (forwardingError !== undefined) throw forwardingError;
    }
}

/**
 * Sets `spec.leave` on the EtcdMember, and waits until etcd no longer lists the member. If k0s revokes the request or
 * gets stuck, removes the member by ID through etcd's API.
 */
export const leaveBySpec = loggedStage(
    STAGE,
    ({ timeouts }) => timeouts.leave,
    async (operation: Operation, member: Member, etcdMember: EtcdMemberObject, deadline: Deadline) => {
        await requireRemovable(operation, STAGE, member.id, "spec-leave");
        await requestLeave(operation, etcdMember, member.id);
        // Use at most half of the remaining time, because the removal by ID needs time too.
        const stuckDeadline = deadline.within(Math.min(LEAVE_STUCK_AFTER_MS, deadline.remaining / 2));
        const leaveResult = await pollLeave(operation, deadline, () => checkLeave(operation, member, stuckDeadline));
        if (leaveResult === "left") return `member ${memberIdToHex(member.id)} left`;
        await removeViaEtcdApi(operation, member, deadline);
        return `member ${memberIdToHex(member.id)} removed by ID, because its own leave was ${leaveResult}`;
    },
);

/** Once a leave has been requested, its outcome must be observed (safety.md 18). */
function pollLeave<T>({ inputs }: Operation, deadline: Deadline, poll: () => Promise<PollResult<T>>): Promise<T> {
    return waitFor({ stage: STAGE, host: inputs.host, deadline, isUninterruptible: true, poll });
}

async function requestLeave(operation: Operation, etcdMember: EtcdMemberObject, memberId: bigint): Promise<void> {
    const patch = { leave: true, annotations: leaveAnnotations(operation, memberId) };
    // After an outage, the check of quorum that precedes this request would be outdated.
    await withoutWaiting(() => operation.cluster.kube.patchEtcdMember(etcdMember.name, etcdMember.uid, patch));
}

/** Records the operation and the member, so that a later run recognises its own interrupted removal (safety.md 11). */
function leaveAnnotations({ id }: Operation, memberId: bigint): Readonly<Record<string, string>> {
    return { [LEAVE_ANNOTATION]: memberIdToHex(memberId), [LEAVE_OPERATION_ANNOTATION]: id };
}

async function checkLeave(
    operation: Operation,
    member: Member,
    stuckDeadline: Deadline,
): Promise<PollResult<"left" | "revoked" | "stuck">> {
    if (!(await isMember(operation, member.id))) return { done: "left" };
    const etcdMember = (await operation.cluster.kube.etcdMembers()).find(
        (candidate) => candidate.memberId === member.id,
    );
    // A controller that restarts while it is still a member revokes its leave (k0s#8141, observed in 1.36.3).
    if (etcdMember !== undefined && !etcdMember.leave) return { done: "revoked" };
    if (stuckDeadline.expired) return { done: "stuck" };
    return { pendingReason: `member ${memberIdToHex(member.id)} is still in etcd` };
}

/**
 * Removes the member by ID through the helper, then sets `spec.leave` so that k0s updates the EtcdMember (safety.md
 * 10). The EtcdMember is annotated first, because a later run would otherwise attribute an interrupted removal to
 * another client.
 */
export const leaveById = loggedStage(
    STAGE,
    ({ timeouts }) => timeouts.leave,
    async (operation: Operation, member: Member, etcdMember: EtcdMemberObject | undefined, deadline: Deadline) => {
        if (etcdMember !== undefined) {
            await requireRemovable(operation, STAGE, member.id, "member-remove");
            const annotations = leaveAnnotations(operation, member.id);
            await retryEtcdMemberWrite(operation, deadline, () =>
                operation.cluster.kube.patchEtcdMember(etcdMember.name, etcdMember.uid, { annotations }),
            );
        }
        await removeViaEtcdApi(operation, member, deadline);
        if (etcdMember !== undefined)
            await retryEtcdMemberWrite(operation, deadline, () => requestLeave(operation, etcdMember, member.id));
        return `member ${memberIdToHex(member.id)} removed by ID`;
    },
);

/**
 * Retries a write to the EtcdMember, because the API may fail for a few seconds after etcd's leader is removed
 * (observed.md 4).
 */
async function retryEtcdMemberWrite(
    operation: Operation,
    deadline: Deadline,
    write: () => Promise<void>,
): Promise<void> {
    await pollLeave<true>(operation, deadline, async () => {
        // If the lock was lost, the host may have rejoined, and this write would make its new member leave.
        await operation.heldLock.assertHeld();
        await write();
        return { done: true };
    });
}

async function removeViaEtcdApi(operation: Operation, member: Member, deadline: Deadline): Promise<void> {
    await requireRemovable(operation, STAGE, member.id, "member-remove");
    let wasRequested = false;
    await pollLeave<true>(operation, deadline, async () => {
        // Check again before a retry: the previous request may have succeeded although its response was lost, and
        // the lock may have expired if this process was suspended since.
        if (wasRequested && !(await isMember(operation, member.id))) return { done: true };
        if (wasRequested) await requireRemovable(operation, STAGE, member.id, "member-remove");
        wasRequested = true;
        await operation.cluster.etcd.removeMember(member.id);
        return (await isMember(operation, member.id))
            ? { pendingReason: "etcd still lists the member" }
            : { done: true };
    });
}

/**
 * Removes an etcd member that an earlier join of this resource added, but that never started and so holds no data
 * (safety.md 8).
 */
export const removeUnstartedMember = loggedStage(
    "removing the unstarted member",
    ({ timeouts }) => timeouts.leave,
    async (operation: Operation, member: Member, deadline: Deadline) => {
        await removeViaEtcdApi(operation, member, deadline);
        return memberIdToHex(member.id);
    },
);

/** Waits for a leave that was requested earlier. A timeout is a failure. */
export const waitForMemberToLeave = stage(
    "waiting for the member to leave",
    ({ timeouts }) => timeouts.leave,
    async (operation: Operation, member: Member, deadline: Deadline) => {
        await waitFor<true>({
            stage: "waiting for the member to leave",
            host: operation.inputs.host,
            deadline,
            topic: "leave-in-progress",
            poll: async () =>
                (await isMember(operation, member.id))
                    ? { pendingReason: `member ${memberIdToHex(member.id)} is still in etcd` }
                    : { done: true },
        });
    },
);

async function isMember({ cluster }: Operation, id: bigint): Promise<boolean> {
    return (await readMembers(cluster)).some((member) => member.id === id);
}

/** Confirms through another controller that etcd no longer lists the member, before anything on its host is erased. */
export async function verifyMemberLeft(operation: Operation, id: bigint): Promise<void> {
    if (!(await isMember(operation, id))) return;
    throw new RefusedError({
        stage: "resetting",
        host: operation.inputs.host,
        what: `member ${memberIdToHex(id)} is still in etcd; resetting its host would leave a ghost member`,
        topic: "leave-in-progress",
    });
}
