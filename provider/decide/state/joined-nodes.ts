/**
 * Which of the nodes that the Pulumi program declares belong to a cluster, and which of them are proven to have joined
 * it (safety.md 31).
 */
import { haveCommonAddress } from "../../model/addresses";
import type { ClusterFacts } from "../../model/cluster";
import type { NodeKind } from "../../model/inputs";
import type { DeclaredNode, FailedOperation, ClusterLinks } from "../../model/manifest";
import { DeclaredNodeIndex } from "../../model/declared-node-index";
import { recordedControllers, type RecordedNode, recordedWorkers } from "./recorded-nodes";

/** A cluster, seen from a node that is about to leave it. */
export interface ClusterContext {
    readonly cluster: ClusterFacts;
    readonly clusterId: string | undefined;
    /** The controllers in the node's stored inputs. */
    readonly controllers: readonly string[];
    readonly declared: readonly DeclaredNode[];
}

/**
 * Returns a predicate for whether a declared node or failed operation belongs to this cluster. The predicate returns
 * true when in doubt. A node's `links` identify its cluster by controller addresses or by its control plane component.
 */
export function createClusterFilter({
    cluster,
    clusterId,
    controllers,
    declared,
}: ClusterContext): (candidate: FailedOperation) => boolean {
    const recorded = recordedControllers(cluster, []);
    const addresses = [
        ...controllers,
        ...recorded.map(({ host }) => host),
        ...cluster.members.flatMap(({ peerHosts }) => peerHosts),
    ];
    const linksToThisCluster = (links: ClusterLinks): boolean =>
        haveCommonAddress(links, addresses) ||
        recorded.some(({ lifecycle }) => links.includes(lifecycle?.component ?? ""));
    const linksOf = (nodes: readonly DeclaredNode[]): ClusterLinks[] => [
        ...new Set(nodes.flatMap(({ links }) => (links ? [links] : []))),
    ];
    const isClusterDeclared = linksOf(declared).some(linksToThisCluster);
    const otherClusterLinks = linksOf(
        declared.filter((candidate) => (candidate.clusterId ?? clusterId) !== clusterId),
    ).flat();
    return ({ clusterId: nodeClusterId, links }) => {
        if (nodeClusterId !== undefined) return nodeClusterId === clusterId;
        if (links === undefined || linksToThisCluster(links)) return true;
        // If the program no longer declares this cluster, assume that nodes without a link to another existing cluster
        // were meant to replace it.
        return !isClusterDeclared && !links.some((link) => otherClusterLinks.includes(link));
    };
}

/**
 * Lists the declared nodes that are not proven to have joined. Pulumi never calls the provider for an untargeted or
 * skipped node, so such a node counts as joined only if it is found in the cluster. `hasSuccessor` means that the
 * departing node's own replacement has joined. In that case, another resource that is due for replacement counts as
 * joined even though it still runs on its previous host.
 */
export function findUnjoinedNodes(kind: NodeKind, context: ClusterContext, hasSuccessor = false): DeclaredNode[] {
    const { cluster, declared } = context;
    const unconfirmed = declared
        .filter((candidate) => candidate.kind === kind && candidate.progress !== "joined")
        .filter(createClusterFilter(context));
    // A node's progress stays "declared" if Pulumi has not called the provider for it.
    const declaredIndex = new DeclaredNodeIndex(unconfirmed.filter(({ progress }) => progress === "declared"));
    const foundInCluster = listExistingNodes(kind, cluster).flatMap((node) => {
        const { disposition, resource, otherResources } = declaredIndex.match(kind, node);
        return (disposition === "replaced" && !hasSuccessor) || resource === undefined
            ? otherResources
            : [resource, ...otherResources];
    });
    const joined = new Set(foundInCluster);
    return unconfirmed.filter((candidate) => !joined.has(candidate));
}

/**
 * The nodes that exist in the cluster. Controllers added by earlier releases may have no owner annotation, so etcd's
 * peer addresses are included.
 */
function listExistingNodes(
    kind: NodeKind,
    cluster: ClusterFacts,
): Pick<RecordedNode, "owner" | "host" | "isHostFromProgram">[] {
    if (kind === "worker") return recordedWorkers(cluster);
    const voters = cluster.members.filter(({ learner, name }) => !learner && name !== "");
    const peers = voters.flatMap(({ peerHosts }) => peerHosts);
    return [
        ...recordedControllers(cluster, []).filter(({ peerAddress = "" }) => haveCommonAddress([peerAddress], peers)),
        ...peers.map((host) => ({ owner: "", host, isHostFromProgram: false })),
    ];
}
