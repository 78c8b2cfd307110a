/**
 * Finds the nodes that the Pulumi program declares for a cluster, but that have not joined the cluster.
 *
 * For example, the program drops worker w1 and adds w2, but Pulumi skips w2 because its machine could not be created.
 * Removing w1 would then shrink the cluster by accident, so the removal first checks for unjoined nodes (safety.md 31).
 */
import { haveCommonAddress, peerAddressesOf } from "../../model/addresses";
import type { ClusterFacts } from "../../model/cluster";
import type { NodeKind } from "../../model/inputs";
import type { DeclaredNode, FailedOperation, ClusterLinks } from "../../model/program/manifest";
import { DeclaredNodeIndex } from "../../model/program/declared-node-index";
import { recordedControllers, type RecordedNode, recordedWorkers } from "../identity/recorded-nodes";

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
 * Returns a predicate that tests whether a declared node, or the node of a failed operation, belongs to this cluster.
 * When in doubt, the predicate returns true, because blocking a removal is safer than allowing it by mistake.
 *
 * The test compares cluster IDs if possible. But if Pulumi skips a node, the provider never receives that node's
 * `cluster` input. For this case, the SDK supplies `links`: the addresses of the node's controllers, and the ID of the
 * Pulumi component that declares those controllers.
 */
export function createClusterFilter({
    cluster,
    clusterId,
    controllers,
    declared,
}: ClusterContext): (candidate: FailedOperation) => boolean {
    // Read the controllers from k0s's EtcdMember objects. `[]` omits controllers whose EtcdMember is already deleted.
    // `lifecycle.component` is the ID of the Pulumi component that declared a controller.
    const existingControllers = recordedControllers(cluster, []);
    const addresses = [
        ...controllers,
        ...existingControllers.map(({ host }) => host),
        ...peerAddressesOf(cluster.members),
    ];
    const linksToThisCluster = (links: ClusterLinks): boolean =>
        haveCommonAddress(links, addresses) ||
        existingControllers.some(({ lifecycle }) => links.includes(lifecycle?.component ?? ""));
    const isClusterDeclared = distinctLinksOf(declared).some(linksToThisCluster);
    // A node without a cluster ID is not known to belong to another cluster.
    const nodesOfOtherClusters = declared.filter((node) => (node.clusterId ?? clusterId) !== clusterId);
    const otherClusterLinks = distinctLinksOf(nodesOfOtherClusters).flat();
    return ({ clusterId: nodeClusterId, links }) => {
        if (nodeClusterId !== undefined) return nodeClusterId === clusterId;
        if (links === undefined || linksToThisCluster(links)) return true;
        // The node's links name unfamiliar controllers. Normally, the node then belongs to another cluster. But suppose
        // the program swaps c1 to c3 for a new component with c4 to c6. No declared node links to this cluster any
        // more, yet c1 must stay until c4 has joined. So count the node, unless it links to another existing cluster.
        return !isClusterDeclared && !links.some((link) => otherClusterLinks.includes(link));
    };
}

function distinctLinksOf(nodes: readonly DeclaredNode[]): ClusterLinks[] {
    return [...new Set(nodes.flatMap(({ links }) => (links ? [links] : [])))];
}

/**
 * Lists this cluster's declared controllers or workers that are not known to have joined. A node's `progress` decides:
 * - "joined": this run or the Pulumi state shows that the node has joined. The node is not listed.
 * - "pending": Pulumi has called `check` for the node, but the node has not joined. The node is listed.
 * - "declared": Pulumi has skipped the node, for example because of `--target`. The node is listed unless it is found
 *   in the cluster.
 *
 * `hasSuccessor` means that the departing node's replacement has joined. The rule for skipped nodes is then relaxed, so
 * that `--target` can replace hosts one by one. For example, the program moves w1 and w2 to new hosts, and `--target`
 * selects only w1. Although w2 still runs on its old host, w2 counts as joined and does not block w1's replacement.
 */
export function findUnjoinedNodes(kind: NodeKind, context: ClusterContext, hasSuccessor = false): DeclaredNode[] {
    const { cluster, declared } = context;
    const unconfirmed = declared
        .filter((candidate) => candidate.kind === kind && candidate.progress !== "joined")
        .filter(createClusterFilter(context));
    if (unconfirmed.length === 0) return [];
    const skippedNodeIndex = new DeclaredNodeIndex(unconfirmed.filter(({ progress }) => progress === "declared"));
    const foundInCluster = listExistingNodes(kind, cluster).flatMap((node) => {
        // An existing node shows that these skipped resources have joined:
        // - `resource`, which owns the node. If that resource now declares a different host ("replaced"), the resource
        //   counts only with `hasSuccessor`.
        // - `otherResources`, which declare the node's address without owning the node, as after a resource is renamed.
        const { disposition, resource, otherResources } = skippedNodeIndex.match(kind, node);
        const countsAsJoined = resource !== undefined && (disposition !== "replaced" || hasSuccessor);
        return countsAsJoined ? [resource, ...otherResources] : otherResources;
    });
    const joined = new Set(foundInCluster);
    return unconfirmed.filter((candidate) => !joined.has(candidate));
}

/**
 * Lists the cluster's workers or voting controllers. An annotation normally names each node's `owner`, its Pulumi
 * resource. Controllers added by earlier pulumi-mke releases may lack that annotation. So every etcd voter is also
 * listed by its peer address, with an empty owner.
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
