import { findMemberByAddress, haveCommonAddress, intersectAddresses } from "../../model/addresses";
import type { ClusterFacts, Member } from "../../model/cluster";
import type { EtcdIds, HostFacts } from "../../model/host";
import { describeCustomEtcdDir } from "../host/directories";
import { controllerObjectName } from "../host/names";

type MembershipFacts = Pick<ClusterFacts, "members" | "helper">;

/**
 * Finds a controller's etcd member by the ID in its database, because addresses such as those of bridges are not
 * unique. `address` is used only if that ID is unknown.
 */
export function findHostMember(host: HostFacts, cluster: MembershipFacts, address: string): Member | undefined {
    const { etcdIds } = host.data;
    return etcdIds === undefined
        ? findMemberByAddress(cluster.members, address)
        : findMemberByDatabaseIds(etcdIds, host, cluster);
}

/** The peer address of the host's etcd member. Undefined for a blank host, or if the member is ambiguous. */
export function findEtcdPeerAddress(host: HostFacts, cluster: MembershipFacts): string | undefined {
    const { etcdIds } = host.data;
    const member =
        etcdIds === undefined ? findSoleMemberByName(host, cluster) : findMemberByDatabaseIds(etcdIds, host, cluster);
    return intersectAddresses(member?.peerHosts ?? [], host.addresses)[0];
}

/** Also requires a matching address, because a cloned disk has the same member ID. */
function findMemberByDatabaseIds(
    { memberId, clusterId }: EtcdIds,
    host: HostFacts,
    cluster: MembershipFacts,
): Member | undefined {
    if (clusterId !== cluster.helper.etcdClusterId) return undefined;
    return membersOnHost(host, cluster).find(({ id }) => id === memberId);
}

/**
 * The member ID cannot be read from a custom etcd data directory, so match by name. k0s names a member after its host.
 */
function findSoleMemberByName(host: HostFacts, cluster: MembershipFacts): Member | undefined {
    const hasData = host.data.etcdDatabase || describeCustomEtcdDir(host.data) !== undefined;
    const [member, ...others] = membersOnHost(host, cluster);
    const isMatch = hasData && others.length === 0 && member?.name.toLowerCase() === controllerObjectName(host);
    return isMatch ? member : undefined;
}

function membersOnHost({ addresses }: HostFacts, { members }: MembershipFacts): readonly Member[] {
    return members.filter(({ peerHosts }) => haveCommonAddress(peerHosts, addresses));
}
