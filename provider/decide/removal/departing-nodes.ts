/**
 * Finds the "departing" nodes: nodes that are still in the cluster, but that this Pulumi run is expected to delete.
 * Pulumi does not announce deletes to a provider. They are inferred by comparing the nodes that the program declares
 * with the nodes that the cluster's annotations describe (`RecordedNode`).
 */
import { haveCommonAddress } from "../../model/addresses";
import { type ClusterFacts, tryParseMemberId, type NodeObject } from "../../model/cluster";
import type { NodeKind } from "../../model/inputs";
import type { RemovalContext } from "../../model/program/manifest";
import { isControllerNode, isNodeOfMember, isNodeOfStack } from "../../model/membership/node-identity";
import { stackOfOwner } from "../../model/program/owner";
import { DeclaredNodeIndex } from "../../model/program/declared-node-index";
import { CORDON_ANNOTATION } from "../host/names";
import type { HealthExemptions } from "../health/cluster-health";
import { recordedControllers, type RecordedNode, recordedWorkers } from "../identity/recorded-nodes";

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
    { declaredNodes, removeUnreachableHosts }: Pick<RemovalContext, "declaredNodes" | "removeUnreachableHosts">,
): RecordedNode[] {
    const stack = stackOfOwner(owner);
    const stackNodes = nodes.filter((node) => stackOfOwner(node.owner) === stack);
    const declaredIndex = new DeclaredNodeIndex(stackNodes.length > 0 ? declaredNodes : []);
    return stackNodes.filter((node) => {
        const { host, peerAddress = host, machineId = "" } = node;
        const { disposition, resource } = declaredIndex.match(kind, node);
        // The worker's resource now has a different machine, possibly at the same address.
        if (kind === "worker" && machineId !== "" && (resource?.machineId ?? machineId) !== machineId) return true;
        // "dropped": the program declares neither the node's resource nor its address.
        // "replaced": the node's resource now has another address.
        // "unknown": the program cannot be compared with the node. The node then counts as departing only if the user
        // lists it in `PULUMI_MKE_REMOVE_UNREACHABLE`.
        return disposition === "unknown"
            ? haveCommonAddress([host, peerAddress], removeUnreachableHosts)
            : disposition === "dropped" || disposition === "replaced";
    });
}

export function departingControllers(cluster: ClusterFacts, owner: string, departures: RemovalContext): RecordedNode[] {
    return selectDepartingNodes("controller", recordedControllers(cluster, []), owner, departures);
}

/**
 * Adds the departing nodes to the nodes that an operation's cluster health check ignores. For example, the program
 * drops the broken worker w1 and adds w2. Pulumi runs deletes last and skips them after a failure. If w1 made the
 * create of w2 fail, w1 would never be deleted.
 */
export function exemptDeparting(
    exemptions: HealthExemptions,
    { kind, owner }: { readonly kind: NodeKind; readonly owner: string },
    departures: RemovalContext,
    cluster: ClusterFacts,
): HealthExemptions {
    const notReadyWorkers = recordedWorkers({ ...cluster, nodes: cluster.nodes.filter(({ ready }) => !ready) });
    const departingNodes = [
        ...selectDepartingNodes("worker", notReadyWorkers, owner, departures),
        // Only a worker's operation may ignore departing controllers. A controller's operation needs their etcd votes.
        ...(kind === "worker" ? departingControllers(cluster, owner, departures) : []),
    ];
    return {
        ...exemptions,
        nodeNames: [
            ...exemptions.nodeNames,
            // The Nodes that another operation of this run is removing, rebuilding or starting right now.
            ...departures.inFlightNodeNames,
            ...departingNodes.map(({ nodeName }) => nodeName),
            ...cluster.nodes.filter((node) => isHalfRemoved(node, owner, cluster)).map(({ name }) => name),
        ],
        memberIds: [
            ...exemptions.memberIds,
            ...departingNodes.flatMap(({ memberId }) => tryParseMemberId(memberId) ?? []),
        ],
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
