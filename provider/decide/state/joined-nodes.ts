/**
 * Finds the nodes that the Pulumi program declares for a cluster, but that have not joined the cluster.
 *
 * For example, the program drops worker w1 and adds w2, but Pulumi skips w2 because its machine could not be created.
 * Removing w1 would then shrink the cluster by accident, so the removal first checks for unjoined nodes (safety.md 31).
 */
import { haveCommonAddress } from "../../model/addresses";
import type { ClusterFacts } from "../../model/cluster";
import type { NodeKind } from "../../model/inputs";
import type { DeclaredNode, FailedOperation, ClusterLinks } from "../../model/manifest";
import { DeclaredNodeIndex } from "../../model/declared-node-index";
import { recordedControllers, type RecordedNode, recordedWorkers } from "./recorded-nodes";

/** What is known about the cluster of the departing node: the node that is about to be removed. */
export interface ClusterContext {
    readonly cluster: ClusterFacts;
    readonly clusterId: string | undefined;
    /** The controller addresses in the departing node's stored inputs. */
    readonly controllers: readonly string[];
    /** All nodes of the current program, which may declare several clusters. */
    readonly declared: readonly DeclaredNode[];
}

/**
 * Returns a predicate that tests whether a node belongs to this cluster. When in doubt, the predicate returns true. It
 * also accepts a `DeclaredNode`, because `FailedOperation` is a subset of that type's fields.
 *
 * A node with a known cluster ID is matched by that ID. Any other node is matched by its `links`. These are strings
 * that the SDK derives from the program: controller addresses, and the ID of the control plane's component resource.
 */
export function createClusterFilter({
    cluster,
    clusterId,
    controllers,
    declared,
}: ClusterContext): (candidate: FailedOperation) => boolean {
    // The controllers that the cluster's EtcdMember objects describe. Their annotations name their component resource.
    const existingControllers = recordedControllers(cluster, []);
    const addresses = [
        ...controllers,
        ...existingControllers.map(({ host }) => host),
        ...cluster.members.flatMap(({ peerHosts }) => peerHosts),
    ];
    const linksToThisCluster = (links: ClusterLinks): boolean =>
        haveCommonAddress(links, addresses) ||
        existingControllers.some(({ lifecycle }) => links.includes(lifecycle?.component ?? ""));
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
        // The node's links point elsewhere. If no declared node links to this cluster any more, the node may be meant
        // to replace this cluster. Count the node then, unless it links to another existing cluster.
        return !isClusterDeclared && !links.some((link) => otherClusterLinks.includes(link));
    };
}

/**
 * Lists this cluster's declared nodes of the given kind that are not known to have joined. A node's `progress` decides:
 * - "joined": this run or the Pulumi state shows that the node has joined.
 * - "pending": Pulumi has called `check` for the node, but the node has not joined.
 * - "declared": Pulumi has not called the provider for the node, for example because of `--target`. Such a node counts
 *   as joined only if it is found in the cluster.
 *
 * `hasSuccessor` means that the departing node's own replacement has joined. A skipped resource then counts as joined
 * even if it still runs on its previous host. For example, the program moves w1 and w2 to new hosts, and `--target`
 * selects only w1. The old host of w2 counts as w2, so the old host of w1 may be removed.
 */
export function findUnjoinedNodes(kind: NodeKind, context: ClusterContext, hasSuccessor = false): DeclaredNode[] {
    const { cluster, declared } = context;
    const unconfirmed = declared
        .filter((candidate) => candidate.kind === kind && candidate.progress !== "joined")
        .filter(createClusterFilter(context));
    const skippedNodeIndex = new DeclaredNodeIndex(unconfirmed.filter(({ progress }) => progress === "declared"));
    const foundInCluster = listExistingNodes(kind, cluster).flatMap((node) => {
        // `resource` is the declared resource that owns the existing node. "replaced" means that this resource now
        // declares a different host. `otherResources` do not own the node but declare its address, as after a rename.
        const { disposition, resource, otherResources } = skippedNodeIndex.match(kind, node);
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
    // etcd lists a member with an empty name until that member has started.
    const voters = cluster.members.filter(({ learner, name }) => !learner && name !== "");
    const peers = voters.flatMap(({ peerHosts }) => peerHosts);
    return [
        ...recordedControllers(cluster, []).filter(({ peerAddress = "" }) => haveCommonAddress([peerAddress], peers)),
        ...peers.map((host) => ({ owner: "", host, isHostFromProgram: false })),
    ];
}
