/** Which declared nodes belong to a cluster, and which of them are proven to have joined it (safety.md 31). */
import { shareAddress } from "../../model/addresses";
import type { ClusterFacts } from "../../model/cluster";
import type { NodeKind } from "../../model/inputs";
import type { DeclaredNode, Failure, Links } from "../../model/manifest";
import { Roster } from "../../model/roster";
import { recordedControllers, type RecordedNode, recordedWorkers } from "./recorded-nodes";

/** A cluster, seen from a node that is about to leave it. */
export interface Surroundings {
    readonly cluster: ClusterFacts;
    readonly clusterId: string | undefined;
    /** The controllers in the node's stored inputs. */
    readonly controllers: readonly string[];
    readonly declared: readonly DeclaredNode[];
}

/** A node or a failure counts for this cluster unless it is shown to belong to another. */
export function belongingTo({ cluster, clusterId, controllers, declared }: Surroundings): (one: Failure) => boolean {
    const recorded = recordedControllers(cluster, []);
    const addresses = [
        ...controllers,
        ...recorded.map(({ host }) => host),
        ...cluster.members.flatMap(({ peerHosts }) => peerHosts),
    ];
    const leadsHere = (links: Links): boolean =>
        shareAddress(links, addresses) || recorded.some(({ lifecycle }) => links.includes(lifecycle?.component ?? ""));
    const linksOf = (nodes: readonly DeclaredNode[]): Links[] => [
        ...new Set(nodes.flatMap(({ links }) => (links ? [links] : []))),
    ];
    const isDeclared = linksOf(declared).some(leadsHere);
    const elsewhere = linksOf(declared.filter((one) => (one.clusterId ?? clusterId) !== clusterId)).flat();
    return ({ clusterId: own, links }) => {
        if (own !== undefined) return own === clusterId;
        if (links === undefined || leadsHere(links)) return true;
        // If the program has given this cluster up, nodes that have not joined any other were meant to succeed it.
        return !isDeclared && !links.some((link) => elsewhere.includes(link));
    };
}

/**
 * The engine does not check a node that is untargeted or skipped, so the cluster's own records must show it. `hasSuccessor`: the node
 * that leaves has its own successor, so another resource that still runs on its previous host is not missing.
 */
export function notJoined(kind: NodeKind, surroundings: Surroundings, hasSuccessor = false): DeclaredNode[] {
    const { cluster, declared } = surroundings;
    const open = declared
        .filter((one) => one.kind === kind && one.progress !== "joined")
        .filter(belongingTo(surroundings));
    const roster = new Roster(open.filter(({ progress }) => progress === "declared"));
    const shown = recordsOf(kind, cluster).flatMap((node) => {
        const { fate, resource, listedBy } = roster.place(kind, node);
        return (fate === "replaced" && !hasSuccessor) || resource === undefined ? listedBy : [resource, ...listedBy];
    });
    const joined = new Set(shown);
    return open.filter((one) => !joined.has(one));
}

/** Controllers of earlier releases may have no record, but etcd lists their addresses. */
function recordsOf(kind: NodeKind, cluster: ClusterFacts): Pick<RecordedNode, "owner" | "host" | "isProgramHost">[] {
    if (kind === "worker") return recordedWorkers(cluster);
    const voters = cluster.members.filter(({ learner, name }) => !learner && name !== "");
    const peers = voters.flatMap(({ peerHosts }) => peerHosts);
    return [
        ...recordedControllers(cluster, []).filter(({ peerAddress = "" }) => shareAddress([peerAddress], peers)),
        ...peers.map((host) => ({ owner: "", host, isProgramHost: false })),
    ];
}
