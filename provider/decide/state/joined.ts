/** Which declared nodes belong to a cluster, and which of them are proven to have joined it (safety.md 31). */
import { shareAddress } from "../../model/addresses";
import type { ClusterFacts } from "../../model/cluster";
import type { NodeKind } from "../../model/inputs";
import type { DeclaredNode, Failure, Links } from "../../model/manifest";
import { DeclaredNodeIndex } from "../../model/roster";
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
export function belongsToCluster({
    cluster,
    clusterId,
    controllers,
    declared,
}: ClusterContext): (one: Failure) => boolean {
    const recorded = recordedControllers(cluster, []);
    const addresses = [
        ...controllers,
        ...recorded.map(({ host }) => host),
        ...cluster.members.flatMap(({ peerHosts }) => peerHosts),
    ];
    const linksToThisCluster = (links: Links): boolean =>
        shareAddress(links, addresses) || recorded.some(({ lifecycle }) => links.includes(lifecycle?.component ?? ""));
    const linksOf = (nodes: readonly DeclaredNode[]): Links[] => [
        ...new Set(nodes.flatMap(({ links }) => (links ? [links] : []))),
    ];
    const isClusterDeclared = linksOf(declared).some(linksToThisCluster);
    const elsewhere = linksOf(declared.filter((one) => (one.clusterId ?? clusterId) !== clusterId)).flat();
    return ({ clusterId: own, links }) => {
        if (own !== undefined) return own === clusterId;
        if (links === undefined || linksToThisCluster(links)) return true;
        // If the program no longer declares this cluster, assume that nodes without a link to another existing cluster
        // were meant to replace it.
        return !isClusterDeclared && !links.some((link) => elsewhere.includes(link));
    };
}

/**
 * Lists the declared nodes that are not proven to have joined. Pulumi never calls the provider for an untargeted or
 * skipped node, so such a node counts as joined only if it is found in the cluster. `hasSuccessor` means that the
 * departing node's own replacement has joined. In that case, another resource that is due for replacement counts as
 * joined even though it still runs on its previous host.
 */
export function notJoined(kind: NodeKind, surroundings: ClusterContext, hasSuccessor = false): DeclaredNode[] {
    const { cluster, declared } = surroundings;
    const unconfirmed = declared
        .filter((one) => one.kind === kind && one.progress !== "joined")
        .filter(belongsToCluster(surroundings));
    const roster = new DeclaredNodeIndex(unconfirmed.filter(({ progress }) => progress === "declared"));
    const foundInCluster = recordsOf(kind, cluster).flatMap((node) => {
        const { disposition, resource, listedBy } = roster.place(kind, node);
        return (disposition === "replaced" && !hasSuccessor) || resource === undefined
            ? listedBy
            : [resource, ...listedBy];
    });
    const joined = new Set(foundInCluster);
    return unconfirmed.filter((one) => !joined.has(one));
}

/**
 * The nodes that exist in the cluster. Controllers added by earlier releases may have no owner annotation, so etcd's
 * peer addresses are included.
 */
function recordsOf(kind: NodeKind, cluster: ClusterFacts): Pick<RecordedNode, "owner" | "host" | "isProgramHost">[] {
    if (kind === "worker") return recordedWorkers(cluster);
    const voters = cluster.members.filter(({ learner, name }) => !learner && name !== "");
    const peers = voters.flatMap(({ peerHosts }) => peerHosts);
    return [
        ...recordedControllers(cluster, []).filter(({ peerAddress = "" }) => shareAddress([peerAddress], peers)),
        ...peers.map((host) => ({ owner: "", host, isProgramHost: false })),
    ];
}
