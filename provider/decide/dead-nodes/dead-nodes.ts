import { haveCommonAddress } from "../../model/addresses";
import { type ClusterFacts, type Member, memberIdToHex } from "../../model/cluster";
import { DEAD_AFTER_MS, heartbeatAge } from "../../model/membership/heartbeats";
import type { HostFacts } from "../../model/host";
import { findNodeByName } from "../../model/membership/node-lookup";
import type { KnownNode } from "../../model/outputs";
import { hasK0sState } from "../join/bootstrap";
import { type NodeLiveness, assessLiveness, type NodeAndMember } from "./liveness";
import type { HealthExemptions } from "../health/cluster-health";
import { isNodeOfMember, isOnOtherMachine } from "../../model/membership/node-identity";

/** Finds the node's Node object and etcd member. Ignores a Node of the same name on another machine. */
export function findNodeAndMember({ nodeName, machineId, memberId }: KnownNode, cluster: ClusterFacts): NodeAndMember {
    const node = findNodeByName(cluster.nodes, nodeName);
    return {
        // An empty machine ID is unknown, so it counts as a match.
        node: ["", machineId].includes(node?.machineId) ? node : undefined,
        member: cluster.members.find(({ id }) => memberIdToHex(id) === memberId),
    };
}

/**
 * Determines a node's liveness from the cluster alone. It is dead if it has no healthy etcd member, and neither its
 * kubelet nor k0s has renewed a Lease for a minute (safety.md 25).
 */
export function livenessOf(identity: KnownNode, cluster: ClusterFacts): NodeLiveness {
    const nodeAndMember = findNodeAndMember(identity, cluster);
    const liveness = assessLiveness(nodeAndMember, cluster);
    const { member } = nodeAndMember;
    if (liveness.livenessState !== "dead" || member === undefined) return liveness;
    const nodes = cluster.nodes.filter((node) => !isOnOtherMachine(node, identity));
    if (heartbeatAge(member, { ...cluster, nodes }) >= DEAD_AFTER_MS) return liveness;
    return { livenessState: "undecided", why: `controller ${member.name} renewed its Lease within the last minute` };
}

/** True if this host has the member's peer address, but neither a k0s service nor k0s data. */
export function isErasedHostOf({ peerHosts, name }: Member, host: HostFacts): boolean {
    // A member without a name has never started, and may be joining right now.
    return name !== "" && isErasedHostAt(peerHosts, host);
}

export function isErasedHostAt(addresses: readonly string[], host: HostFacts): boolean {
    return haveCommonAddress(host.addresses, addresses) && !hasK0sState(host);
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
export function exemptForRepair(exemptions: HealthExemptions, { members, nodes }: ClusterFacts): HealthExemptions {
    const brokenMembers = members.filter(({ name, health }) => name !== "" && health !== "healthy");
    const healthyMembers = members.filter(({ health }) => health === "healthy");
    const notReadyNodes = nodes.filter(
        (node) => !node.ready && !healthyMembers.some((member) => isNodeOfMember(node, member)),
    );
    return {
        ...exemptions,
        nodeNames: [...exemptions.nodeNames, ...notReadyNodes.map(({ name }) => name)],
        memberIds: [...exemptions.memberIds, ...brokenMembers.map(({ id }) => id)],
    };
}
