import { haveCommonAddress } from "./addresses";
import type { ClusterFacts, Member } from "./cluster";

/** Milliseconds without a heartbeat before a node can count as dead (safety.md 25). */
export const DEAD_AFTER_MS = 60_000;

export type HeartbeatFacts = Pick<ClusterFacts, "nodes" | "etcdMembers" | "heartbeats" | "now">;

/** Milliseconds since the controller's k0s process or its kubelet, if it has one, last renewed a Lease. */
export function heartbeatAge(
    { id, name, peerHosts }: Pick<Member, "id" | "name" | "peerHosts">,
    { nodes, etcdMembers, heartbeats, now }: HeartbeatFacts,
): number {
    const kubeletLeases = nodes
        .filter(({ addresses }) => haveCommonAddress(addresses, peerHosts))
        .map((node) => node.name);
    const reportedLeases = etcdMembers.flatMap(({ memberId, lease }) => (memberId === id ? (lease ?? []) : []));
    const leaseNames = [
        ...kubeletLeases,
        ...reportedLeases,
        ...[name.toLowerCase(), ...kubeletLeases].map((nodeName) => `k0s-ctrl-${nodeName}`),
    ];
    return now - Math.max(...leaseNames.map((lease) => heartbeats[lease] ?? 0));
}
