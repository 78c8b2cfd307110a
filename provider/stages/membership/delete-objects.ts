/**
 * Deletes the Kubernetes objects that remain after a controller has left etcd:
 * - its EtcdMember, the k0s custom resource that mirrors an etcd member and reports a `Joined` condition;
 * - its ControlNode, the custom resource through which k0s's autopilot updates a controller;
 * - its Leases.
 */
import { type Deadline, waitFor } from "../../basics/deadline";
import { isFailure, recover, RefusedError } from "../../basics/errors";
import { bestEffort } from "../../basics/best-effort";
import { formatList } from "../../basics/text";
import { haveCommonAddress } from "../../model/addresses";
import { type ControlNodeObject, type EtcdMemberObject, type Member, memberIdToHex } from "../../model/cluster";
import {
    findHeldElectionLeases,
    findLeftoverLeases,
    type DepartedController,
} from "../../decide/dead-nodes/controller-lease";
import { LEFT_ANNOTATION } from "../../decide/etcd/etcd-verdict";
import { NODE_LEASE_NAMESPACE } from "../../cluster/heartbeats";
import { readMembers } from "../../cluster/members";
import type { Operation } from "../operation";
import { requireLockHeld } from "../hold-lock";
import { action, nothingToDo, type Outcome, stage, withWarning } from "../stage";
import { COMMAND_SECONDS } from "../timing";

const WAIT_STAGE = "waiting for Joined=False";
const DELETE_STAGE = "deleting the EtcdMember";
/**
 * Milliseconds to wait for k0s to update its EtcdMember object once etcd has dropped the member. That takes up to 11 s,
 * or a minute if the removed controller was the k0s leader (observed.md 3).
 */
const STATUS_UPDATE_TIMEOUT_MS = 75_000;

/**
 * Waits until k0s marks the EtcdMember `Joined=False`, up to 11 s after etcd dropped the member (observed.md 2). Used
 * when another client requested the removal, so a timeout is a failure.
 */
export const waitUntilMarkedLeft = stage(WAIT_STAGE, ({ timeouts }) => timeouts.leave, pollJoinedCondition);

async function pollJoinedCondition(
    { cluster, inputs }: Operation,
    etcdMember: EtcdMemberObject,
    deadline: Deadline,
): Promise<void> {
    await waitFor<true>({
        stage: WAIT_STAGE,
        host: inputs.host,
        deadline,
        topic: "interrupted-removal",
        poll: async () => {
            const joined = await readJoinedCondition(cluster, etcdMember);
            return joined === "False" ? { done: true } : { pendingReason: `Joined=${joined ?? "unset"}` };
        },
    });
}

/** The status of the `Joined` condition. A deleted object counts as `False`. */
async function readJoinedCondition(
    { kube }: Operation["cluster"],
    etcdMember: EtcdMemberObject,
): Promise<string | undefined> {
    const current = (await kube.etcdMembers()).find(({ uid }) => uid === etcdMember.uid);
    return current === undefined ? "False" : current.joined;
}

/**
 * Deletes the EtcdMember once k0s has marked it `Joined=False`. If k0s never does, the object is deleted anyway, with a
 * warning. That is safe because the member's absence from etcd is verified before and after the wait (safety.md 10).
 */
export const deleteEtcdMember = stage(
    DELETE_STAGE,
    ({ timeouts }) => timeouts.leave,
    (operation: Operation, etcdMember: EtcdMemberObject, deadline: Deadline) =>
        deleteAfterJoinedFalse(operation, etcdMember, deadline.within(STATUS_UPDATE_TIMEOUT_MS)),
);

/**
 * Deletes an EtcdMember that remains from this host's earlier removal. The host may rejoin only once that object is
 * gone (MKE 4 documentation, "Add nodes").
 */
export const deleteStaleEtcdMember = stage("deleting the stale EtcdMember", COMMAND_SECONDS, deleteAfterJoinedFalse);

async function deleteAfterJoinedFalse(
    operation: Operation,
    etcdMember: EtcdMemberObject,
    deadline: Deadline,
): Promise<Outcome> {
    await requireMemberGone(operation, etcdMember);
    const summary = `${etcdMember.name} deleted`;
    const warning = await tryWaitForJoinedFalse(operation, etcdMember, deadline);
    await operation.heldLock.assertHeld();
    await requireMemberGone(operation, etcdMember);
    await operation.cluster.kube.deleteEtcdMember(etcdMember.name, etcdMember.uid);
    return warning === undefined ? summary : withWarning(`${summary}; ${warning}`);
}

async function tryWaitForJoinedFalse(
    operation: Operation,
    etcdMember: EtcdMemberObject,
    deadline: Deadline,
): Promise<string | undefined> {
    try {
        if ((await readJoinedCondition(operation.cluster, etcdMember)) !== "False")
            await triggerK0sReconcile(operation, etcdMember);
        await pollJoinedCondition(operation, etcdMember, deadline);
        return undefined;
    } catch (error) {
        if (!isFailure(error, "timeout")) throw error;
        return "k0s never marked it as left";
    }
}

/**
 * Annotates the EtcdMember to shorten the wait: the k0s leader reconciles all EtcdMembers when one changes, and
 * otherwise every 10 s (observed.md 3).
 */
async function triggerK0sReconcile(
    { cluster, heldLock }: Operation,
    { name, uid, memberId }: EtcdMemberObject,
): Promise<void> {
    if (memberId === undefined) return;
    await heldLock.assertHeld();
    const annotations = { [LEFT_ANNOTATION]: memberIdToHex(memberId) };
    await recover(cluster.kube.patchEtcdMember(name, uid, { annotations }), "any", () => undefined);
}

/**
 * Throws if etcd still lists the member. Deleting its EtcdMember would leave a voter that cannot be removed through
 * k0s.
 */
async function requireMemberGone({ cluster, inputs }: Operation, { name, memberId }: EtcdMemberObject): Promise<void> {
    const members = await readMembers(cluster);
    if (memberId === undefined || !members.some(({ id }) => id === memberId)) return;
    throw new RefusedError({
        stage: DELETE_STAGE,
        host: inputs.host,
        what: `member ${memberIdToHex(memberId)} of EtcdMember ${name} is still in etcd`,
        topic: "leave-in-progress",
    });
}

/** k0s never deletes a ControlNode, and a stale one blocks later controller updates (observed.md 9). */
export const deleteControlNode = stage(
    "deleting the ControlNode",
    COMMAND_SECONDS,
    async ({ cluster }: Operation, controlNode: ControlNodeObject) => {
        await cluster.kube.deleteControlNode(controlNode.name, controlNode.uid);
        return controlNode.name;
    },
);

/**
 * A controller that was renamed just before it left has a second EtcdMember, ControlNode and set of Leases under its
 * other name. This deletes them. `primaryEtcdMember` is the first EtcdMember, which the caller deletes.
 */
export async function deleteRenamedObjects(
    operation: Operation,
    member: Member,
    primaryEtcdMember: EtcdMemberObject | undefined,
): Promise<void> {
    const { kube } = operation.cluster;
    const isRenamed = ({ uid, memberId }: EtcdMemberObject): boolean =>
        memberId === member.id && uid !== primaryEtcdMember?.uid;
    const renamed = (await kube.etcdMembers()).filter(isRenamed);
    if (renamed.length === 0) return;
    const controlNodes = await kube.controlNodes();
    for (const etcdMember of renamed) {
        const controlNode = controlNodes.find(
            ({ name, addresses }) => name === etcdMember.name && haveCommonAddress(addresses, member.peerHosts),
        );
        if (controlNode !== undefined) await deleteControlNode(operation, controlNode);
        await deleteEtcdMember(operation, etcdMember);
        await deleteControllerLeases(operation, { memberId: member.id, etcdMember, names: [etcdMember.name] });
    }
}

/**
 * Deletes the leader election Leases of a controller that was removed through etcd's API, and so could not release
 * them. Until they expire, a minute later, no k0s updates EtcdMembers or the API's endpoints (observed.md 3). Call only
 * once etcd no longer lists the member.
 */
export const releaseK0sLeadership = stage(
    "releasing k0s's leadership",
    COMMAND_SECONDS,
    async ({ cluster: { kube }, clusterFacts, heldLock }: Operation, removedController: DepartedController) => {
        const leases = findHeldElectionLeases(
            findLeftoverLeases(removedController, clusterFacts),
            (await bestEffort(kube.leases(NODE_LEASE_NAMESPACE))) ?? [],
        );
        if (leases.length === 0) return nothingToDo("it is not the leader");
        await heldLock.assertHeld();
        for (const { name, resourceVersion } of leases)
            await bestEffort(kube.deleteLease(NODE_LEASE_NAMESPACE, name, resourceVersion));
        return formatList(leases.map(({ name }) => name));
    },
);

/**
 * Deletes the controller's `k0s-ctrl-*` Leases. Must run after the member has left etcd: the k0s leader waits on that
 * Lease while it processes the leave, and would wait forever if the Lease were missing (observed.md 2).
 */
export const deleteControllerLeases = action(
    async (operation: Operation, removedController: DepartedController) => {
        for (const name of findLeftoverLeases(removedController, operation.clusterFacts)) {
            // The Lease is deleted by name, without a precondition, so verify the lock first.
            await requireLockHeld(operation);
            await deleteLease(operation, name);
        }
    },
    // Lists the titles of these stages without running them, for the `inspect` command.
    (operation, removedController) =>
        findLeftoverLeases(removedController, operation.clusterFacts).flatMap((name) =>
            deleteLease.titles(operation, name),
        ),
);

const deleteLease = stage(
    "deleting the controller's lease",
    COMMAND_SECONDS,
    async ({ cluster }: Operation, name: string) => {
        await cluster.kube.deleteLease(NODE_LEASE_NAMESPACE, name);
        return name;
    },
);
