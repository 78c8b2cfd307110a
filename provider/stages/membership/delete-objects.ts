import { type Deadline, waitFor } from "../../basics/deadline";
import { MkeError, RefusedError, TimeoutError } from "../../basics/errors";
import { optional } from "../../basics/optional";
import { shareAddress } from "../../model/addresses";
import { type ControlNodeObject, type EtcdMemberObject, type Member, memberIdToHex } from "../../model/cluster";
import { electionsWonBy, leasesLeftBy, type DepartedController } from "../../decide/state/controller-lease";
import { LEFT_ANNOTATION } from "../../decide/state/etcd-verdict";
import { NODE_LEASES } from "../../cluster/cluster-view";
import { readMembers } from "../../cluster/members";
import type { Operation } from "../operation";
import { requireLockHeld } from "../prove-lock";
import { action, nothingToDo, type Outcome, stage, withWarning } from "../stage";
import { COMMAND_SECONDS } from "../timing";

const MARKED = "waiting for Joined=False";
const DELETING = "deleting the EtcdMember";
/**
 * Milliseconds to wait for k0s to update its EtcdMember object once etcd has dropped the member. That takes up to 11 s,
 * or a minute if the removed controller was the k0s leader (observed.md 3).
 */
const OBJECT_TIMEOUT = 75_000;

/**
 * Waits until k0s marks the EtcdMember `Joined=False`, up to 11 s after etcd dropped the member (observed.md 2). Used
 * when another client requested the removal, so a timeout is a failure.
 */
export const waitUntilMarkedLeft = stage(MARKED, ({ timeouts }) => timeouts.leave, untilMarkedLeft);

async function untilMarkedLeft(
    { cluster, inputs }: Operation,
    object: EtcdMemberObject,
    deadline: Deadline,
): Promise<void> {
    await waitFor<true>({
        stage: MARKED,
        host: inputs.host,
        deadline,
        topic: "interrupted-removal",
        poll: async () => {
            const joined = await readJoinedCondition(cluster, object);
            return joined === "False" ? { done: true } : { seen: `Joined=${joined ?? "unset"}` };
        },
    });
}

/** The status of the `Joined` condition. A deleted object counts as `False`. */
async function readJoinedCondition(
    { kube }: Operation["cluster"],
    object: EtcdMemberObject,
): Promise<string | undefined> {
    const now = (await kube.etcdMembers()).find(({ uid }) => uid === object.uid);
    return now === undefined ? "False" : now.joined;
}

/**
 * Deletes the EtcdMember once k0s has marked it `Joined=False`. If k0s never does, the object is deleted anyway, with a
 * warning. That is safe because the member's absence from etcd is verified before and after the wait (safety.md 10).
 */
export const deleteEtcdMember = stage(
    DELETING,
    ({ timeouts }) => timeouts.leave,
    (operation: Operation, object: EtcdMemberObject, deadline: Deadline) =>
        deleteOnceMarked(operation, object, deadline.within(OBJECT_TIMEOUT)),
);

/**
 * Deletes the EtcdMember from this host's earlier removal, which must be gone before it rejoins (MKE 4 "Add nodes").
 */
export const deleteStaleObject = stage("deleting the stale EtcdMember", COMMAND_SECONDS, deleteOnceMarked);

async function deleteOnceMarked(operation: Operation, object: EtcdMemberObject, deadline: Deadline): Promise<Outcome> {
    await requireMemberGone(operation, object);
    const summary = `${object.name} deleted`;
    const warning = await waitForLeftOrWarning(operation, object, deadline);
    await operation.held.assertHeld();
    await requireMemberGone(operation, object);
    await operation.cluster.kube.deleteEtcdMember(object.name, object.uid);
    return warning === undefined ? summary : withWarning(`${summary}; ${warning}`);
}

async function waitForLeftOrWarning(
    operation: Operation,
    object: EtcdMemberObject,
    deadline: Deadline,
): Promise<string | undefined> {
    try {
        if ((await readJoinedCondition(operation.cluster, object)) !== "False") await wakeLeader(operation, object);
        await untilMarkedLeft(operation, object, deadline);
        return undefined;
    } catch (error) {
        if (!(error instanceof TimeoutError)) throw error;
        return "k0s never marked it as left";
    }
}

/**
 * Annotates the EtcdMember to shorten the wait: the k0s leader reconciles all EtcdMembers when one changes, and
 * otherwise every 10 s (observed.md 3).
 */
async function wakeLeader({ cluster, held }: Operation, { name, uid, memberId }: EtcdMemberObject): Promise<void> {
    if (memberId === undefined) return;
    await held.assertHeld();
    const annotations = { [LEFT_ANNOTATION]: memberIdToHex(memberId) };
    await cluster.kube.patchEtcdMember(name, uid, { annotations }).catch((error: unknown) => {
        if (!(error instanceof MkeError)) throw error;
    });
}

/**
 * Throws if etcd still lists the member. Deleting its EtcdMember would leave a voter that cannot be removed through
 * k0s.
 */
async function requireMemberGone({ cluster, inputs }: Operation, { name, memberId }: EtcdMemberObject): Promise<void> {
    const members = await readMembers(cluster);
    if (memberId === undefined || !members.some(({ id }) => id === memberId)) return;
    throw new RefusedError({
        stage: DELETING,
        host: inputs.host,
        what: `member ${memberIdToHex(memberId)} of EtcdMember ${name} is still in etcd`,
        topic: "leave-in-progress",
    });
}

/** k0s never deletes a ControlNode, and a stale one blocks later controller updates (observed.md 9). */
export const deleteControlNode = stage(
    "deleting the ControlNode",
    COMMAND_SECONDS,
    async ({ cluster }: Operation, object: ControlNodeObject) => {
        await cluster.kube.deleteControlNode(object.name, object.uid);
        return object.name;
    },
);

/**
 * A controller that was renamed just before it left has a second EtcdMember, ControlNode and set of Leases under its
 * other name. This deletes them. `known` is the first EtcdMember, which the caller deletes.
 */
export async function deleteRenamed(
    operation: Operation,
    member: Member,
    known: EtcdMemberObject | undefined,
): Promise<void> {
    const { kube } = operation.cluster;
    const isRenamed = ({ uid, memberId }: EtcdMemberObject): boolean => memberId === member.id && uid !== known?.uid;
    const renamed = (await kube.etcdMembers()).filter(isRenamed);
    if (renamed.length === 0) return;
    const controlNodes = await kube.controlNodes();
    for (const object of renamed) {
        const own = controlNodes.find(
            ({ name, addresses }) => name === object.name && shareAddress(addresses, member.peerHosts),
        );
        if (own !== undefined) await deleteControlNode(operation, own);
        await deleteEtcdMember(operation, object);
        await deleteControllerLeases(operation, { memberId: member.id, object, names: [object.name] });
    }
}

/**
 * Deletes the leader election Leases of a controller that was removed through etcd's API, and so could not release
 * them. Until they expire, a minute later, no k0s updates EtcdMembers or the API's endpoints (observed.md 3). Call only
 * once etcd no longer lists the member.
 */
export const releaseLeadership = stage(
    "releasing k0s's leadership",
    COMMAND_SECONDS,
    async ({ cluster: { kube }, clusterFacts, held }: Operation, leaver: DepartedController) => {
        const leases = electionsWonBy(
            leasesLeftBy(leaver, clusterFacts),
            (await optional(kube.leases(NODE_LEASES))) ?? [],
        );
        if (leases.length === 0) return nothingToDo("it is not the leader");
        await held.assertHeld();
        for (const { name, resourceVersion } of leases)
            await optional(kube.deleteLease(NODE_LEASES, name, resourceVersion));
        return leases.map(({ name }) => name).join(", ");
    },
);

/**
 * Deletes the controller's `k0s-ctrl-*` Leases. Must run after the member has left etcd: the k0s leader waits on that
 * Lease while it processes the leave, and would wait forever if the Lease were missing (observed.md 2).
 */
export const deleteControllerLeases = action(
    async (operation: Operation, leaver: DepartedController) => {
        for (const name of leasesLeftBy(leaver, operation.clusterFacts)) {
            // The Lease is deleted by name, without a precondition, so verify the lock first.
            await requireLockHeld(operation);
            await deleteLease(operation, name);
        }
    },
    (operation, leaver) =>
        leasesLeftBy(leaver, operation.clusterFacts).flatMap((name) => deleteLease.titles(operation, name)),
);

const deleteLease = stage(
    "deleting the controller's lease",
    COMMAND_SECONDS,
    async ({ cluster }: Operation, name: string) => {
        await cluster.kube.deleteLease(NODE_LEASES, name);
        return name;
    },
);
