import type { ClusterFacts, Member } from "../cluster";
import { isNodeOfMember } from "./node-identity";

/**
 * Milliseconds without a heartbeat before a node can count as dead (safety.md 25). A Node stays Ready for 40–50 s after
 * its kubelet stops (observed.md 5).
 */
export const DEAD_AFTER_MS = 60_000;

export type MemberIdentity = Pick<Member, "id" | "name" | "peerHosts">;

export type HeartbeatFacts = Pick<ClusterFacts, "nodes" | "etcdMembers" | "heartbeats" | "now">;

/**
 * Milliseconds since the last heartbeat of the controller that runs this etcd member. A heartbeat is the renewal of a
 * Lease in `kube-node-lease`. The controller's k0s process renews one Lease, and its kubelet, if any, renews another.
 */
export function heartbeatAge(member: MemberIdentity, facts: HeartbeatFacts): number {
    return facts.now - lastHeartbeatOf(member, facts);
}

export function lastHeartbeatOf(member: MemberIdentity, facts: HeartbeatFacts): number {
    // `heartbeats` maps Lease names to renewal times. A missing Lease counts as last renewed in 1970.
    return Math.max(...heartbeatLeasesOf(member, facts).map((lease) => facts.heartbeats[lease] ?? 0));
}

/** The names of the Leases that the controller of this etcd member may renew. */
export function heartbeatLeasesOf(
    { id, name, peerHosts }: MemberIdentity,
    { nodes, etcdMembers }: Pick<ClusterFacts, "nodes" | "etcdMembers">,
): string[] {
    // A kubelet's Lease has the name of the Node.
    const kubeletLeases = nodes.filter((node) => isNodeOfMember(node, { peerHosts })).map((node) => node.name);
    // k0s reports the name of its own Lease on the controller's EtcdMember custom resource.
    const reportedLeases = etcdMembers.flatMap(({ memberId, lease }) => (memberId === id ? (lease ?? []) : []));
    return [
        ...kubeletLeases,
        ...reportedLeases,
        // Older k0s versions do not report the name, so also try k0s's naming convention.
        ...[name.toLowerCase(), ...kubeletLeases].map((nodeName) => `k0s-ctrl-${nodeName}`),
    ];
}
