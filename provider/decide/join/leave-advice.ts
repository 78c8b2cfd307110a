import { haveCommonAddress } from "../../model/addresses";
import type { ClusterFacts, Member } from "../../model/cluster";
import { shellQuoteIfNeeded } from "../../basics/shell";
import { majority } from "../../model/membership/majority";
import { isWipedMember } from "../dead-nodes/wiped-nodes";

/**
 * Advises how to manually remove the unhealthy etcd members that block a join. Returns no advice if etcd lacks the
 * quorum that a removal needs.
 *
 * Suppose that c4 cannot join because c2 is down, and the Pulumi program still declares c2. The provider removes c2's
 * member by itself only if c2's host was erased. In any other case the user must decide, because c2 may be excluded by
 * `--target`, protected, or about to recover.
 *
 * `members` is etcd's own member list. `etcdMembers` holds k0s's EtcdMember objects in the Kubernetes API.
 */
export function manualLeaveAdvice(cluster: Pick<ClusterFacts, "members" | "etcdMembers" | "wipedNodes">): string[] {
    const { members, etcdMembers } = cluster;
    const voters = members.filter(({ learner }) => !learner);
    if (voters.filter(({ health }) => health === "healthy").length < majority(voters.length)) return [];
    // `k0s etcd leave` selects the member by address, so advise it only if no other member shares that address.
    const hasUniqueAddress = (member: Member): boolean =>
        members.every((other) => other === member || !haveCommonAddress(other.peerHosts, member.peerHosts));
    return voters
        .filter((member) => member.health === "unhealthy" && hasUniqueAddress(member))
        .filter(({ id }) => !isWipedMember(id, cluster))
        .flatMap(({ id, peerHosts: [address] }) => {
            if (address === undefined) return [];
            const commands = [
                `k0s etcd leave --peer-address ${shellQuoteIfNeeded(address)}`,
                ...etcdMembers
                    .filter(({ memberId }) => memberId === id)
                    .map(({ name }) => `k0s kubectl delete etcdmember ${shellQuoteIfNeeded(name)}`),
            ];
            return (
                `If ${address} has lost its data for good and is being rebuilt at the same address, run ` +
                `\`${commands.join(" && ")}\` on a healthy controller, then \`pulumi up\`.`
            );
        });
}
