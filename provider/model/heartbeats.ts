import { shareAddress } from "./addresses";
import type { ClusterFacts, Member } from "./cluster";

/** Milliseconds without a heartbeat before a node can count as dead (safety.md 25). */
export const DEAD_AFTER = 60_000;

export type Heartbeats = Pick<ClusterFacts, "nodes" | "etcdMembers" | "heartbeats" | "now">;

/** Milliseconds since the controller's k0s process or its kubelet, if it has one, last renewed a Lease. */
export function heartbeatAge(
    { id, name, peerHosts }: Pick<Member, "id" | "name" | "peerHosts">,
    { nodes, etcdMembers, heartbeats, now }: Heartbeats,
): number {
    const kubelets = nodes.filter(({ addresses }) => shareAddress(addresses, peerHosts)).map((node) => node.name);
    const named = etcdMembers.flatMap(({ memberId, lease }) => (memberId === id ? (lease ?? []) : []));
    const leases = [...kubelets, ...named, ...[name.toLowerCase(), ...kubelets].map((one) => `k0s-ctrl-${one}`)];
    return now - Math.max(...leases.map((lease) => heartbeats[lease] ?? 0));
}
