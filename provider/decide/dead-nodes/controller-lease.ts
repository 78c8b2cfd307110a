import { haveCommonAddress } from "../../model/addresses";
import type { ClusterFacts, EtcdMemberObject } from "../../model/cluster";
import type { HostFacts } from "../../model/host";

/** What is still known about a controller that has left etcd. */
export interface DepartedController {
    readonly memberId: bigint | undefined;
    readonly etcdMember: Pick<EtcdMemberObject, "lease"> | undefined;
    /** The names of its host, its k0s objects and its Node. */
    readonly names: readonly string[];
}

/**
 * The controller's leftover Leases in `kube-node-lease`: the one that its EtcdMember names, or else those named after
 * its host or Node (observed.md 9). Excludes any Lease that could be another member's.
 */
export function findLeftoverLeases(
    { memberId, etcdMember, names }: DepartedController,
    { members, etcdMembers, nodes }: ClusterFacts,
): string[] {
    const controllerLeases = etcdMember?.lease === undefined ? names.map(controllerLeaseName) : [etcdMember.lease];
    const otherMembers = members.filter(({ id }) => id !== memberId);
    const otherEtcdMembers = etcdMembers.filter((object) => otherMembers.some(({ id }) => id === object.memberId));
    const otherNodes = nodes.filter(({ addresses }) =>
        otherMembers.some(({ peerHosts }) => haveCommonAddress(addresses, peerHosts)),
    );
    const referencedLeases = otherEtcdMembers.flatMap(({ lease }) => lease ?? []);
    const leasesInUse = [
        ...referencedLeases,
        ...[...otherMembers, ...otherEtcdMembers, ...otherNodes].map(({ name }) => controllerLeaseName(name)),
    ];
    return [...new Set(controllerLeases)].filter((lease) => !leasesInUse.includes(lease));
}

/**
 * Finds the leader election Leases that a controller holds. k0s uses one identity for all its Leases, so they have the
 * same holder as the controller's own `k0s-ctrl-*` Leases, which `controllerLeases` names.
 */
export function findHeldElectionLeases<Lease extends { readonly name: string; readonly holder: string }>(
    controllerLeases: readonly string[],
    leases: readonly Lease[],
): Lease[] {
    const holders = leases
        .filter(({ name, holder }) => controllerLeases.includes(name) && holder !== "")
        .map(({ holder }) => holder);
    return leases.filter(({ name, holder }) => holders.includes(holder) && !controllerLeases.includes(name));
}

/** `holder` is that of `LEADER_LEASE`. k0s identifies itself there by its invocation ID. */
export function isK0sLeader({ status }: Pick<HostFacts, "status">, holder: string | undefined): boolean {
    return status.state === "responding" && holder !== "" && status.invocationId === holder;
}

export function controllerLeaseName(name: string): string {
    return `k0s-ctrl-${name.trim().toLowerCase()}`;
}
