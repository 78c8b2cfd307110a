/**
 * A node's "turn" is its part of a rolling update: a restart, an upgrade or a host maintenance. This file detects turns
 * that failed or were interrupted, so that the next run can finish them.
 *
 * A turn in progress is recorded in the node's annotations, and in the host's marker.
 */
import { findMemberByAddress } from "../../model/addresses";
import type { ClusterFacts, EtcdMemberObject, NodeObject } from "../../model/cluster";
import type { HostFacts } from "../../model/host";
import { findNodeByName } from "../../model/membership/node-lookup";
import { listUnfinishedUpdates, type TurnKind } from "../../model/rollout/rollout-turn";
import { ownershipMarkerOf } from "../identity/identity";

export interface NodeInCluster {
    readonly host: HostFacts;
    readonly cluster: ClusterFacts;
    readonly nodeName: string;
    readonly peerAddress: string;
}

/** The object that carries a node's annotations: its Node, or its EtcdMember if it is a controller without a Node. */
export function findNodeOrEtcdMember({
    cluster,
    nodeName,
    peerAddress,
}: Omit<NodeInCluster, "host">): NodeObject | EtcdMemberObject | undefined {
    const member = findMemberByAddress(cluster.members, peerAddress);
    return (
        findNodeByName(cluster.nodes, nodeName) ??
        (member && cluster.etcdMembers.find(({ memberId }) => memberId === member.id))
    );
}

/**
 * Lists the kinds of turn that the node has begun and not finished. Reads both the marker and the annotations, because
 * they can disagree. Restoring a backup brings old annotations back, and a Node that registers again loses them.
 */
export function unfinishedUpdatesOnNode(node: NodeInCluster): TurnKind[] {
    const { operation, maintenance } = ownershipMarkerOf(node.host) ?? {};
    const turnKinds = new Set(listUnfinishedUpdates(findNodeOrEtcdMember(node)));
    if (operation?.kind === "upgrade") turnKinds.add("upgrade");
    if (maintenance?.current !== undefined) turnKinds.add("maintenance");
    return [...turnKinds];
}

/** True if an earlier run changed the node, and its health checks have not passed since. */
export function hasUnverifiedChange(node: NodeInCluster): boolean {
    // The marker keeps `baseline`, the node's health before a change, until that change is verified.
    return ownershipMarkerOf(node.host)?.baseline !== undefined || unfinishedUpdatesOnNode(node).length > 0;
}
