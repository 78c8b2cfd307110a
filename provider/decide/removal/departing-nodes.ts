/** The questions that health checks and plans ask the roster about the nodes that the program has dropped. */
import { type ClusterFacts, tryParseMemberId, type NodeObject } from "../../model/cluster";
import type { NodeKind } from "../../model/inputs";
import type { RemovalContext } from "../../model/program/manifest";
import { isControllerNode, isNodeOfMember, isNodeOfStack } from "../../model/membership/node-identity";
import { areInSameStack } from "../../model/program/owner";
import { hasHeartbeat } from "../dead-nodes/liveness";
import { listUnneededForJoin } from "../dead-nodes/wiped-nodes";
import { CORDON_ANNOTATION } from "../host/names";
import type { HealthExemptions } from "../health/cluster-health";
import type { RecordedNode } from "../identity/recorded-nodes";
import { controllerRoster, listDropped, type Row, workerRoster } from "../inventory/roster";

export function departingControllers(cluster: ClusterFacts, owner: string, departures: RemovalContext): RecordedNode[] {
    return listDropped(controllerRoster(cluster, owner, departures));
}

function isUndeclared({ isDropped, isReleased }: Row): boolean {
    return isDropped || isReleased;
}

/** The other nodes of `owner`'s stack that are down, and that the program keeps. */
export function listKeptDownNodes(cluster: ClusterFacts, owner: string, departures: RemovalContext): RecordedNode[] {
    // Every node's operation calls this, so a healthy cluster takes no roster.
    const downMembers = cluster.members.filter(({ health }) => health !== "healthy");
    const controllers = downMembers.length === 0 ? [] : controllerRoster(cluster, owner, departures);
    const down = controllers.filter(({ member }) => member !== undefined && downMembers.includes(member));
    const silent = cluster.nodes.filter((node) => !node.ready && !hasHeartbeat(node, cluster));
    return [...down, ...workerRoster({ ...cluster, nodes: silent }, owner, departures)]
        .filter((row) => !isUndeclared(row))
        .map(({ record }) => record)
        .filter((node) => node.owner !== owner && areInSameStack(node.owner, owner));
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
    const notReady = cluster.nodes.filter(({ ready }) => !ready);
    const rows = [
        ...workerRoster({ ...cluster, nodes: notReady }, owner, departures),
        // Only a worker's operation may ignore departing controllers. A controller's operation needs their etcd votes.
        ...(kind === "worker" ? controllerRoster(cluster, owner, departures) : []),
    ];
    const { purpose = "join" } = exemptions;
    const ignored = [
        ...(purpose === "join" ? listUnneededForJoin(kind, cluster) : []),
        ...rows.filter(isUndeclared).map(({ record }) => record),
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
