import { listGhosts } from "../../decide/inventory/ghosts";
import { findJoiningMembers } from "../../decide/join/joining-members";
import type { Situation } from "../../decide/tasks/facts";
import { describeHeldLocks, readLockLease } from "../../lock/read-locks";
import { parseAllRecords } from "../../lock/records";
import type { Ghost } from "../../model/membership/ghost";
import { readStoredNodes } from "../inventory/lists";
import type { Session } from "./session";

/** Adds the ghosts to a controller's facts. Reads the state and the lock only if another voter is dead. */
export async function withGhosts(
    { run, inputs, state, cluster: { kube } }: Session,
    situation: Situation,
): Promise<Situation> {
    if (inputs.role === "worker") return situation;
    const { cluster } = situation;
    const isOtherMember = ({ node }: Ghost): boolean => node.memberId !== state.memberId;
    if (!listGhosts(cluster, inputs.owner, []).some(isOtherMember)) return situation;
    const stored = await readStoredNodes(run, inputs.owner);
    const storedNodes = "unreadable" in stored ? undefined : stored.nodes;
    const unmanaged = listGhosts(cluster, inputs.owner, storedNodes).filter(isOtherMember);
    if (unmanaged.length === 0) return situation;
    const lease = await readLockLease(kube, { controlPlane: true });
    const isRenewed = describeHeldLocks([lease ?? []].flat(), cluster.now).some(
        ({ renewedAgo, lifetime }) => renewedAgo < lifetime,
    );
    const joining = lease !== undefined && isRenewed ? findJoiningMembers(cluster, parseAllRecords(lease)) : [];
    return { ...situation, ghosts: unmanaged.filter(({ member }) => !joining.includes(member)) };
}
