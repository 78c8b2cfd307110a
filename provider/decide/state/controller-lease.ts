import { shareAddress } from "../../model/addresses";
import type { ClusterFacts, EtcdMemberObject } from "../../model/cluster";

/** What is still known about a controller that has left etcd. */
export interface DepartedController {
    readonly memberId: bigint | undefined;
    readonly object: Pick<EtcdMemberObject, "lease"> | undefined;
    /** The names of its host, its k0s objects and its Node. */
    readonly names: readonly string[];
}

/**
 * The controller's leftover Leases in `kube-node-lease`: the one that its EtcdMember names, or else those named after
 * its host or Node (observed.md 9). Excludes any Lease that could be another member's.
 */
export function leasesLeftBy({ memberId, object, names }: DepartedController, cluster: ClusterFacts): string[] {
    const own = object?.lease === undefined ? names.map(leaseFor) : [object.lease];
    const taken = leasesOfOthers(memberId, cluster);
    return [...new Set(own)].filter((lease) => !taken.includes(lease));
}

/**
 * The leader election Leases held by the k0s process that holds one of the `own` controller Leases. They are matched by
 * holder, because k0s uses one identity for all its Leases.
 */
export function electionsWonBy<Lease extends { readonly name: string; readonly holder: string }>(
    own: readonly string[],
    leases: readonly Lease[],
): Lease[] {
    const holders = leases
        .filter(({ name, holder }) => own.includes(name) && holder !== "")
        .map(({ holder }) => holder);
    return leases.filter(({ name, holder }) => holders.includes(holder) && !own.includes(name));
}

function leasesOfOthers(
    memberId: bigint | undefined,
    { members, etcdMembers, nodes }: Pick<ClusterFacts, "members" | "etcdMembers" | "nodes">,
): string[] {
    const others = members.filter(({ id }) => id !== memberId);
    const objects = etcdMembers.filter((object) => others.some(({ id }) => id === object.memberId));
    const theirNodes = nodes.filter(({ addresses }) =>
        others.some(({ peerHosts }) => shareAddress(addresses, peerHosts)),
    );
    const named = objects.flatMap(({ lease }) => lease ?? []);
    return [...named, ...[...others, ...objects, ...theirNodes].map(({ name }) => leaseFor(name))];
}

function leaseFor(name: string): string {
    return `k0s-ctrl-${name.trim().toLowerCase()}`;
}
