import { isManaged, listDeadVoters } from "../../decide/inventory/ghosts";
import { findJoiningMembers } from "../../decide/join/joining-members";
import type { Situation } from "../../decide/tasks/facts";
import { describeHeldLocks, readLockLease } from "../../lock/read-locks";
import { parseAllRecords } from "../../lock/records";
import { readStoredNodes } from "../inventory/lists";
import type { Session } from "./session";

/** Adds the ghosts to a controller's facts. Reads the state and the lock only if another voter is dead. */
export async function withGhosts(
    { run, inputs, state, cluster: { kube } }: Session,
    situation: Situation,
): Promise<Situation> {
    if (inputs.role === "worker") return situation;
    const { cluster } = situation;
    const dead = listDeadVoters(cluster, inputs.owner).filter(({ node }) => node.memberId !== state.memberId);
    if (dead.length === 0) return situation;
    const stored = await readStoredNodes(run, inputs.owner);
    const storedNodes = "unreadable" in stored ? undefined : stored.nodes;
    const unmanaged = dead.filter((voter) => !isManaged(voter, cluster, inputs.owner, storedNodes));
    if (unmanaged.length === 0) return situation;
    const lease = await readLockLease(kube, { controlPlane: true });
    const isRenewed = describeHeldLocks([lease ?? []].flat(), cluster.now).some(
        ({ renewedAgo, lifetime }) => renewedAgo < lifetime,
    );
    const joining = lease !== undefined && isRenewed ? findJoiningMembers(cluster, parseAllRecords(lease)) : [];
    return { ...situation, ghosts: unmanaged.filter(({ member }) => !joining.includes(member)) };
}
