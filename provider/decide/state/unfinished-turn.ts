/**
 * Reads the records of a failed or interrupted restart, upgrade or maintenance, from the host's marker file and the
 * node's annotations.
 */
import { memberAt } from "../../model/addresses";
import type { ClusterFacts, EtcdMemberObject, NodeObject } from "../../model/cluster";
import type { HostFacts } from "../../model/host";
import { nodeNamed } from "../../model/named";
import { unfinishedWork, type WorkKind } from "../../model/turn";
import { markerOf } from "./identity";

export interface NodeInCluster {
    readonly host: HostFacts;
    readonly cluster: ClusterFacts;
    readonly nodeName: string;
    readonly peerAddress: string;
}

/** The object that carries a node's annotations: its Node, or the EtcdMember of a controller without one. */
export function annotatedObject({
    cluster,
    nodeName,
    peerAddress,
}: NodeInCluster): NodeObject | EtcdMemberObject | undefined {
    const member = memberAt(cluster.members, peerAddress);
    return (
        nodeNamed(cluster.nodes, nodeName) ??
        (member && cluster.etcdMembers.find(({ memberId }) => memberId === member.id))
    );
}

/**
 * Combines the marker and the annotations, which can disagree: a restore brings old annotations back, and a
 * re-registered Node has none.
 */
export function ownUnfinishedWork(node: NodeInCluster): WorkKind[] {
    const { operation, maintenance } = markerOf(node.host) ?? {};
    const work = new Set(unfinishedWork(annotatedObject(node)));
    if (operation?.kind === "upgrade") work.add("upgrade");
    if (maintenance?.current !== undefined) work.add("maintenance");
    return [...work];
}

/** True if an earlier run changed the node, and its health checks have not passed since. */
export function hasUnverifiedChange(node: NodeInCluster): boolean {
    return markerOf(node.host)?.baseline !== undefined || ownUnfinishedWork(node).length > 0;
}
