import { findMemberByAddress, haveCommonAddress, intersectAddresses } from "../../model/addresses";
import type { ClusterFacts, Member } from "../../model/cluster";
import type { EtcdIds, HostFacts } from "../../model/host";
import { describeCustomEtcdDir } from "../host/directories";
import { controllerObjectName } from "../host/names";

/** etcd's member list, and facts about the "helper", the controller through which the cluster is accessed. */
type MembershipFacts = Pick<ClusterFacts, "members" | "helperController">;

/**
 * Finds a controller's etcd member by the member ID in the host's etcd database. Falls back to `address` only if that
 * ID is unknown. Addresses are less reliable, because several hosts can have the same address on a local bridge such as
 * docker0.
 */
export function findHostMember(host: HostFacts, cluster: MembershipFacts, address: string): Member | undefined {
    const { etcdIds } = host.data;
    return etcdIds === undefined
        ? findMemberByAddress(cluster.members, address)
        : findMemberByDatabaseIds(etcdIds, host, cluster);
}

/** The peer address of the host's etcd member. Undefined if the host has no etcd data or no single member matches. */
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
    if (clusterId !== cluster.helperController.etcdClusterId) return undefined;
    return membersOnHost(host, cluster).find(({ id }) => id === memberId);
}

/**
 * The fallback if the member ID cannot be read, as with a custom etcd data directory. Exactly one member must have an
 * address of the host. That member must also have the host's name, because k0s names members after their hosts.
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
