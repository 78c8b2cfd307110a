import { memberAt, shareAddress, sharedAddresses } from "../../model/addresses";
import type { ClusterFacts, Member } from "../../model/cluster";
import type { EtcdIds, HostFacts } from "../../model/host";
import { etcdElsewhere } from "../host/directories";
import { objectNameOf } from "../host/names";

type Members = Pick<ClusterFacts, "members" | "helper">;

/**
 * Finds a controller's etcd member by the ID in its database, because addresses such as those of bridges are not
 * unique. `address` is used only if that ID is unknown.
 */
export function memberOn(host: HostFacts, cluster: Members, address: string): Member | undefined {
    const { etcdIds } = host.data;
    return etcdIds === undefined ? memberAt(cluster.members, address) : inDatabase(etcdIds, host, cluster);
}

/** The peer address of the host's etcd member. Undefined for a blank host, or if the member is ambiguous. */
export function addressInEtcd(host: HostFacts, cluster: Members): string | undefined {
    const { etcdIds } = host.data;
    const member = etcdIds === undefined ? soleMemberByName(host, cluster) : inDatabase(etcdIds, host, cluster);
    return sharedAddresses(member?.peerHosts ?? [], host.addresses)[0];
}

/** Also requires a matching address, because a cloned disk has the same member ID. */
function inDatabase({ memberId, clusterId }: EtcdIds, host: HostFacts, cluster: Members): Member | undefined {
    if (clusterId !== cluster.helper.etcdClusterId) return undefined;
    return membersOnHost(host, cluster).find(({ id }) => id === memberId);
}

/** The probe cannot read the ID from a custom data directory, so match by name. k0s names a member after its host. */
function soleMemberByName(host: HostFacts, cluster: Members): Member | undefined {
    const hasData = host.data.etcdDatabase || etcdElsewhere(host.data) !== undefined;
    const [member, ...others] = membersOnHost(host, cluster);
    const isMatch = hasData && others.length === 0 && member?.name.toLowerCase() === objectNameOf(host);
    return isMatch ? member : undefined;
}

function membersOnHost({ addresses }: HostFacts, { members }: Members): readonly Member[] {
    return members.filter(({ peerHosts }) => shareAddress(peerHosts, addresses));
}
