import { haveCommonAddress } from "../../model/addresses";
import { type ClusterFacts, tryParseMemberId } from "../../model/cluster";
import type { NodeKind } from "../../model/inputs";
import type { Departures } from "../../model/manifest";
import { parseOwner } from "../../model/owner";
import { DeclaredNodeIndex } from "../../model/declared-node-index";
import type { HealthExemptions } from "./cluster-health";
import { recordedControllers, type RecordedNode, recordedWorkers } from "./recorded-nodes";

/**
 * Selects the nodes whose Pulumi resource was deleted from the program, or now has another host or machine. `owner`
 * identifies the calling resource, and only nodes of its stack are considered. If that is unknown for a node, it is
 * selected only if `removeUnreachableHosts` (`PULUMI_MKE_REMOVE_UNREACHABLE`) lists it. Being selected never justifies
 * removing a node by itself, because a run with `--target` might skip its delete.
 */
export function selectDroppedNodes(
    kind: NodeKind,
    nodes: readonly RecordedNode[],
    owner: string,
    { declaredNodes, removeUnreachableHosts }: Pick<Departures, "declaredNodes" | "removeUnreachableHosts">,
): RecordedNode[] {
    const stackNodes = nodes.filter((node) => parseOwner(node.owner).stack === parseOwner(owner).stack);
    const declaredIndex = new DeclaredNodeIndex(stackNodes.length > 0 ? declaredNodes : []);
    return stackNodes.filter((node) => {
        const { host, peerAddress = host, machineId = "" } = node;
        const { disposition, resource } = declaredIndex.match(kind, node);
        if (kind === "worker" && machineId !== "" && (resource?.machineId ?? machineId) !== machineId) return true;
        return disposition === "unknown"
            ? haveCommonAddress([host, peerAddress], removeUnreachableHosts)
            : disposition === "dropped" || disposition === "replaced";
    });
}

export function departingControllers(cluster: ClusterFacts, owner: string, departures: Departures): RecordedNode[] {
    return selectDroppedNodes("controller", recordedControllers(cluster, []), owner, departures);
}

/**
 * Exempts the nodes that this run removes from the health check of an operation. Pulumi runs deletes last and skips
 * them after a failure, so a broken node could otherwise fail an earlier operation and never be deleted. Departing
 * controllers are exempt only for operations on workers: an operation on another controller needs their etcd votes.
 */
export function exemptDeparting(
    exemptions: HealthExemptions,
    { kind, owner }: { readonly kind: NodeKind; readonly owner: string },
    departures: Departures,
    cluster: ClusterFacts,
): HealthExemptions {
    const notReadyWorkers = recordedWorkers({ ...cluster, nodes: cluster.nodes.filter(({ ready }) => !ready) });
    const droppedNodes = [
        ...selectDroppedNodes("worker", notReadyWorkers, owner, departures),
        ...(kind === "worker" ? departingControllers(cluster, owner, departures) : []),
    ];
    return {
        ...exemptions,
        nodeNames: [
            ...exemptions.nodeNames,
            ...departures.inFlightNodeNames,
            ...droppedNodes.map(({ nodeName }) => nodeName),
        ],
        memberIds: [
            ...exemptions.memberIds,
            ...droppedNodes.flatMap(({ memberId }) => tryParseMemberId(memberId) ?? []),
        ],
    };
}
