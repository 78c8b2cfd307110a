/**
 * Reads the records of a failed or interrupted restart, upgrade or maintenance, each of which is called the node's
 * "turn" in a rolling update. The records are in the node's annotations and in the marker, pulumi-mke's state file on
 * the host.
 */
import { findMemberByAddress } from "../../model/addresses";
import type { ClusterFacts, EtcdMemberObject, NodeObject } from "../../model/cluster";
import type { HostFacts } from "../../model/host";
import { findNodeByName } from "../../model/node-lookup";
import { listUnfinishedTurns, type TurnKind } from "../../model/rollout-turn";
import { markerOf } from "./identity";

export interface NodeInCluster {
    readonly host: HostFacts;
    readonly cluster: ClusterFacts;
    readonly nodeName: string;
    readonly peerAddress: string;
}

/** The object that carries a node's annotations: its Node, or the EtcdMember of a controller without one. */
export function findAnnotatedObject({
    cluster,
    nodeName,
    peerAddress,
}: NodeInCluster): NodeObject | EtcdMemberObject | undefined {
    const member = findMemberByAddress(cluster.members, peerAddress);
    return (
        findNodeByName(cluster.nodes, nodeName) ??
        (member && cluster.etcdMembers.find(({ memberId }) => memberId === member.id))
    );
}

/**
 * Combines the marker and the annotations, which can disagree: a restore brings old annotations back, and a
 * re-registered Node has none.
 */
export function unfinishedWorkOnNode(node: NodeInCluster): TurnKind[] {
    const { operation, maintenance } = markerOf(node.host) ?? {};
    const work = new Set(listUnfinishedTurns(findAnnotatedObject(node)));
    if (operation?.kind === "upgrade") work.add("upgrade");
    if (maintenance?.current !== undefined) work.add("maintenance");
    return [...work];
}

/** True if an earlier run changed the node, and its health checks have not passed since. */
export function hasUnverifiedChange(node: NodeInCluster): boolean {
    // The marker keeps `baseline`, the node's health before a change, until that change is verified.
    return markerOf(node.host)?.baseline !== undefined || unfinishedWorkOnNode(node).length > 0;
}
