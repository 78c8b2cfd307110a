/**
 * Finds the "departing" nodes: nodes that are still in the cluster, but that this Pulumi run is expected to delete.
 * Pulumi does not announce deletes to a provider. The inventory tells which resources the program has dropped, and
 * this file applies that to the nodes that the cluster's annotations describe (`RecordedNode`).
 */
import { haveCommonAddress } from "../../model/addresses";
import { type ClusterFacts, memberIdToHex, tryParseMemberId, type NodeObject } from "../../model/cluster";
import type { NodeKind } from "../../model/inputs";
import type { RemovalContext } from "../../model/program/manifest";
import { isControllerNode, isNodeOfMember, isNodeOfStack } from "../../model/membership/node-identity";
import { areInSameStack, stackOfOwner } from "../../model/program/owner";
import { DeclaredNodeIndex } from "../../model/program/declared-node-index";
import { hasHeartbeat } from "../dead-nodes/liveness";
import { listUnneededForJoin } from "../dead-nodes/wiped-nodes";
import { CORDON_ANNOTATION } from "../host/names";
import type { HealthExemptions } from "../health/cluster-health";
import { recordedControllers, type RecordedNode, recordedWorkers } from "../identity/recorded-nodes";
import { compareMachineIds } from "../../model/membership/machine-id";

/**
 * Selects the departing nodes among `nodes`. `owner` identifies the calling resource, and only nodes of the same stack
 * are considered.
 *
 * The result alone never justifies removing a node, because a run with `--target` might skip the node's delete.
 */
export function selectDepartingNodes(
    kind: NodeKind,
    nodes: readonly RecordedNode[],
    owner: string,
    { declaredNodes = [], standings, removeUnreachableHosts = [] }: Partial<RemovalContext>,
    { includesReleased = false } = {},
): RecordedNode[] {
    const stack = stackOfOwner(owner);
    const stackNodes = nodes.filter((node) => stackOfOwner(node.owner) === stack);
    const declaredIndex = new DeclaredNodeIndex(stackNodes.length > 0 ? declaredNodes : []);
    return stackNodes.filter((node) => {
        const { host, peerAddress = host, machineId } = node;
        const { disposition, resource } = declaredIndex.match(kind, node);
        // The worker's resource now has a different machine, possibly at the same address.
        if (kind === "worker" && compareMachineIds(resource?.machineId, machineId) === "other") return true;
        if (disposition !== "dropped" && disposition !== "unknown") return disposition === "replaced";
        // A node without a standing was released from the state, so no run deletes it.
        const standing = standings?.get(node.owner) ?? (standings && !includesReleased ? "released" : "departing");
        if (disposition === "dropped" && standing === "departing") return true;
        return haveCommonAddress([host, peerAddress], removeUnreachableHosts);
    });
}

export function departingControllers(cluster: ClusterFacts, owner: string, departures: RemovalContext): RecordedNode[] {
    return selectDepartingNodes("controller", recordedControllers(cluster, []), owner, departures);
}

/** The other nodes of `owner`'s stack that are down, and that the program keeps. */
export function listKeptDownNodes(cluster: ClusterFacts, owner: string, departures: RemovalContext): RecordedNode[] {
    const selectKept = (kind: NodeKind, nodes: readonly RecordedNode[]): RecordedNode[] => {
        const others = nodes.filter((node) => node.owner !== owner && areInSameStack(node.owner, owner));
        const departing = selectDepartingNodes(kind, others, owner, departures, { includesReleased: true });
        return others.filter((node) => !departing.includes(node));
    };
    const downIds = cluster.members.filter(({ health }) => health !== "healthy").map(({ id }) => memberIdToHex(id));
    const controllers = recordedControllers(cluster, []).filter(({ memberId = "" }) => downIds.includes(memberId));
    const silent = cluster.nodes.filter((node) => !node.ready && !hasHeartbeat(node, cluster));
    return [
        ...selectKept("controller", controllers),
        ...selectKept("worker", recordedWorkers({ ...cluster, nodes: silent })),
    ];
}

/**
 * Adds the departing nodes to the nodes that an operation's cluster health check ignores. For example, the program
 * drops the broken worker w1 and adds w2. Pulumi runs deletes last and skips them after a failure. If w1 made the
 * create of w2 fail, w1 would never be deleted. Also adds the wiped nodes that a join does not need.
 */
export function exemptDeparting(
    exemptions: HealthExemptions,
    { kind, owner }: { readonly kind: NodeKind; readonly owner: string },
    departures: RemovalContext,
    cluster: ClusterFacts,
): HealthExemptions {
    const notReadyWorkers = recordedWorkers({ ...cluster, nodes: cluster.nodes.filter(({ ready }) => !ready) });
    const select = (nodeKind: NodeKind, nodes: readonly RecordedNode[]): RecordedNode[] =>
        selectDepartingNodes(nodeKind, nodes, owner, departures, { includesReleased: true });
    const { purpose = "join" } = exemptions;
    const ignored = [
        ...(purpose === "join" ? listUnneededForJoin(kind, cluster) : []),
        ...select("worker", notReadyWorkers),
        // Only a worker's operation may ignore departing controllers. A controller's operation needs their etcd votes.
        ...(kind === "worker" ? select("controller", recordedControllers(cluster, [])) : []),
    ];
    return {
        ...exemptions,
        nodeNames: [
            ...exemptions.nodeNames,
            // The Nodes that another operation of this run is removing, rebuilding or starting right now.
            ...departures.inFlightNodeNames,
            ...ignored.map(({ nodeName }) => nodeName),
            ...cluster.nodes.filter((node) => isHalfRemoved(node, owner, cluster)).map(({ name }) => name),
        ],
        memberIds: [...exemptions.memberIds, ...ignored.flatMap(({ memberId }) => tryParseMemberId(memberId) ?? [])],
    };
}

/** This stack has drained the controller and removed it from etcd. Even a revert deletes its Node, but perhaps last. */
function isHalfRemoved(node: NodeObject, owner: string, cluster: ClusterFacts): boolean {
    return (
        CORDON_ANNOTATION in node.annotations &&
        isNodeOfStack(node, owner) &&
        isControllerNode(node, cluster) &&
        !cluster.members.some((member) => isNodeOfMember(node, member))
    );
}
