import { shareAddress } from "../../model/addresses";
import { type ClusterFacts, type Member, memberIdToHex } from "../../model/cluster";
import { DEAD_AFTER, heartbeatAge } from "../../model/heartbeats";
import type { HostFacts } from "../../model/host";
import { nodeNamed } from "../../model/named";
import type { KnownNode } from "../../model/outputs";
import { hasK0sState } from "../plans/bootstrap";
import { type NodeLiveness, assessLiveness, type NodeAndMember } from "./alive";
import type { Exempt } from "./cluster-health";

/** Finds the node's Node object and etcd member. Ignores a Node of the same name on another machine. */
export function findNodeAndMember({ nodeName, machineId, memberId }: KnownNode, cluster: ClusterFacts): NodeAndMember {
    const node = nodeNamed(cluster.nodes, nodeName);
    return {
        node: ["", machineId].includes(node?.machineId) ? node : undefined,
        member: cluster.members.find(({ id }) => memberIdToHex(id) === memberId),
    };
}

/**
 * Determines a node's liveness from the cluster alone. It is dead if it has no healthy etcd member, and neither its
 * kubelet nor k0s has renewed a Lease for a minute (safety.md 25).
 */
export function livenessOf(identity: KnownNode, cluster: ClusterFacts): NodeLiveness {
    const traces = findNodeAndMember(identity, cluster);
    const assessed = assessLiveness(traces, cluster);
    const { member } = traces;
    if (assessed.livenessState !== "dead" || member === undefined || heartbeatAge(member, cluster) >= DEAD_AFTER)
        return assessed;
    return { livenessState: "undecided", why: `controller ${member.name} renewed its Lease within the last minute` };
}

/** True if this host has the member's peer address, but neither a k0s service nor k0s data. */
export function isErasedHostOf({ peerHosts, name }: Member, host: HostFacts): boolean {
    // A member without a name has never started, and may be joining right now.
    return name !== "" && shareAddress(host.addresses, peerHosts) && !hasK0sState(host);
}

/** True if the node's etcd member is healthy and its Node is Ready. It may lack one of the two, but not both. */
export function isServing(identity: KnownNode, cluster: ClusterFacts): boolean {
    const { node, member } = findNodeAndMember(identity, cluster);
    if (node === undefined && member === undefined) return false;
    return (node?.ready ?? true) && (member === undefined || member.health === "healthy");
}

/**
 * Exempts broken members and Nodes from the cluster health check, so that they do not block the repair of a dead node.
 * The quorum rules still apply (safety.md 8).
 */
export function exemptForRepair(exempt: Exempt, { members, nodes }: ClusterFacts): Exempt {
    const broken = members.filter(({ name, health }) => name !== "" && health !== "healthy");
    const healthy = members.filter(({ health }) => health === "healthy").flatMap(({ peerHosts }) => peerHosts);
    const notReady = nodes.filter(({ ready, addresses }) => !ready && !shareAddress(addresses, healthy));
    return {
        ...exempt,
        nodeNames: [...exempt.nodeNames, ...notReady.map(({ name }) => name)],
        memberIds: [...exempt.memberIds, ...broken.map(({ id }) => id)],
    };
}
