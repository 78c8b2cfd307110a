import { haveCommonAddress } from "../../model/addresses";
import { type ClusterFacts, type Member, memberIdToHex, type NodeObject } from "../../model/cluster";
import { DEAD_AFTER_MS, heartbeatAge } from "../../model/membership/heartbeats";
import type { HostFacts } from "../../model/host";
import { findNodeByName } from "../../model/membership/node-lookup";
import type { KnownNode } from "../../model/outputs";
import { hasK0sState } from "../join/bootstrap";
import { assessLiveness, type NodeLiveness, type NodeAndMember, hasHeartbeat, isRecovering } from "./liveness";
import type { HealthExemptions } from "../health/cluster-health";
import { isNodeOfMember, isOnOtherMachine, TOKEN_ANNOTATION } from "../../model/membership/node-identity";
import { compareMachineIds } from "../../model/membership/machine-id";

/** What the cluster alone shows of a node. Whether its host was wiped, or the node is gone, takes a probe. */
export interface NodeStatus extends NodeAndMember, NodeLiveness {
    /** Its etcd member is healthy or, without a member, its kubelet has a heartbeat. */
    readonly isUp: boolean;
    /**
     * `serving`: its etcd member is healthy and its Node is Ready. It may lack one of the two, but not both.
     * `recovering`: its Node has only just become NotReady. An unhealthy member is `broken`, as its outage may be old.
     */
    readonly service: "serving" | "recovering" | "broken";
}

/** Finds the node's Node object and etcd member. Ignores a Node of the same name on another machine. */
export function findNodeAndMember(identity: KnownNode, cluster: ClusterFacts): NodeAndMember {
    const node = findNodeByName(cluster.nodes, identity.nodeName);
    return {
        node: node === undefined || isNamesake(node, identity) ? undefined : node,
        member: cluster.members.find(({ id }) => memberIdToHex(id) === identity.memberId),
    };
}

/** Without machine IDs to compare, it takes both another resource's token and another address. */
function isNamesake(node: NodeObject, identity: KnownNode): boolean {
    if (isOnOtherMachine(node, identity)) return true;
    const { machineId, token, peerAddress } = identity;
    if (compareMachineIds(node.machineId, machineId) === "same" || token === undefined || peerAddress === undefined)
        return false;
    return (node.annotations[TOKEN_ANNOTATION] ?? token) !== token && !haveCommonAddress(node.addresses, [peerAddress]);
}

/**
 * Determines a node's status from the cluster alone. It is dead if it has no healthy etcd member, and neither its
 * kubelet nor k0s has renewed a Lease for a minute (safety.md 25).
 */
export function statusOf(identity: KnownNode, cluster: ClusterFacts): NodeStatus {
    const objects = findNodeAndMember(identity, cluster);
    const { node, member } = objects;
    const isUp = member === undefined ? node !== undefined && hasHeartbeat(node, cluster) : member.health === "healthy";
    const status = { ...objects, ...assessLiveness(objects, cluster), isUp, service: serviceOf(objects, cluster) };
    if (status.livenessState !== "dead" || member === undefined) return status;
    const nodes = cluster.nodes.filter((candidate) => !isOnOtherMachine(candidate, identity));
    if (heartbeatAge(member, { ...cluster, nodes }) >= DEAD_AFTER_MS) return status;
    const why = `controller ${member.name} renewed its Lease within the last minute`;
    return { ...status, livenessState: "undecided", why };
}

function serviceOf({ node, member }: NodeAndMember, cluster: ClusterFacts): NodeStatus["service"] {
    if (node?.ready === false) return isRecovering(node, cluster) ? "recovering" : "broken";
    const isHealthy = member === undefined ? node !== undefined : member.health === "healthy";
    return isHealthy ? "serving" : "broken";
}

export function isServing(identity: KnownNode, cluster: ClusterFacts): boolean {
    return statusOf(identity, cluster).service === "serving";
}

/** For a check that precedes the plan, and so cannot wait: a Node that is briefly NotReady still counts. */
export function mayBeServing(identity: KnownNode, cluster: ClusterFacts): boolean {
    return statusOf(identity, cluster).service !== "broken";
}

/** True if this host has the member's peer address, but neither a k0s service nor k0s data. */
export function isErasedHostOf({ peerHosts, name }: Member, host: HostFacts): boolean {
    // A member without a name has never started, and may be joining right now.
    return name !== "" && isErasedHostAt(peerHosts, host);
}

export function isErasedHostAt(addresses: readonly string[], host: HostFacts): boolean {
    return haveCommonAddress(host.addresses, addresses) && !hasK0sState(host);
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
