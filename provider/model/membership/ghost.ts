/** A ghost is an etcd member with no controller behind it. It counts towards the quorum, and blocks joins and restarts. */
import { haveCommonAddress } from "../addresses";
import type { ClusterFacts, Member } from "../cluster";
import type { DepartingNode } from "../program/intent";

export const ORPHANED = "is dead, and no resource of this stack manages it";

/**
 * Why the member is a ghost, or undefined if it is none. A dead controller's resource may still repair it, so only a
 * caller that has read the stack's state can find it `ORPHANED`. Only that reason permits a removal.
 */
export function findGhostReason(
    member: Member,
    cluster: ClusterFacts,
    evidence?: { readonly isDead: boolean; readonly isManaged: boolean },
): string | undefined {
    if (evidence?.isDead === true && !evidence.isManaged && !member.learner) return ORPHANED;
    if (!hasKnownController(member, cluster)) return "belongs to no known controller: a ghost member";
    return member.name === "" ? "was added and never started" : undefined;
}

function hasKnownController(member: Member, { etcdMembers, controlNodes, nodes }: ClusterFacts): boolean {
    const addresses = [...controlNodes, ...nodes].flatMap((object) => object.addresses);
    if (haveCommonAddress(member.peerHosts, addresses)) return true;
    return etcdMembers.some(({ memberId, peerAddress }) => {
        if (memberId !== undefined) return memberId === member.id;
        return peerAddress !== undefined && haveCommonAddress(member.peerHosts, [peerAddress]);
    });
}

/** A ghost that is `ORPHANED`. */
export interface Ghost {
    readonly member: Member;
    /** For its removal. `owner` is the one that the cluster records, or else the calling resource. */
    readonly node: DepartingNode;
    /** It may still come up, so a refresh waits before it reports the ghost. */
    readonly mayBeStarting: boolean;
}
