import type { Kube } from "../adapters/kube";
import type { Deadline } from "../basics/deadline";
import { awaitStaggered } from "../basics/await-staggered";
import type { ClusterFacts } from "../model/cluster";
import { readCluster } from "./cluster-view";
import type { ClusterConnection } from "./controller";

/** Milliseconds for which a snapshot counts as current. */
const SNAPSHOT_TTL_MS = 2000;
/**
 * Milliseconds of snapshot lifetime per Node. With a fixed lifetime, a refresh would take quadratic time: both the cost
 * of one snapshot and the number of snapshots per refresh would grow with the number of Nodes.
 */
const LIFETIME_PER_NODE = 20;

interface Snapshot {
    readonly facts: Promise<ClusterFacts>;
    /** Undefined while it is being read. */
    completed?: { readonly at: number; readonly nodeCount: number };
}

let snapshots = new WeakMap<Kube, Snapshot>();
/**
 * The connections that have already read a snapshot, used to detect an operation's repeated read. This works because
 * each operation has its own ClusterConnection, even if several share a Kube client.
 */
const earlierReaders = new WeakSet<ClusterConnection>();

/** Drops all cached snapshots, so that the next read sees what this process has changed. */
export function clearSnapshotCache(): void {
    snapshots = new WeakMap();
}

/**
 * A snapshot of the cluster, shared by the resources that one `pulumi refresh` reads. An operation that reads again is
 * waiting for a change and gets a snapshot no older than `SNAPSHOT_TTL_MS`. A snapshot may be seconds old, so never
 * base a change to the cluster on it.
 */
export function readCachedCluster(connection: ClusterConnection, deadline: Deadline): Promise<ClusterFacts> {
    const { kube } = connection;
    const cache = snapshots;
    const cached = cache.get(kube);
    const isRetry = earlierReaders.has(connection);
    earlierReaders.add(connection);
    if (cached !== undefined && isFresh(cached, isRetry)) return awaitStaggered(cached.facts);
    const snapshot: Snapshot = { facts: readCluster(connection, {}, deadline) };
    cache.set(kube, snapshot);
    snapshot.facts.then(
        ({ nodes }) => (snapshot.completed = { at: performance.now(), nodeCount: nodes.length }),
        () => cache.delete(kube),
    );
    return snapshot.facts;
}

function isFresh({ completed }: Snapshot, isRetry: boolean): boolean {
    if (completed === undefined) return true;
    const lifetime = isRetry ? SNAPSHOT_TTL_MS : Math.max(SNAPSHOT_TTL_MS, completed.nodeCount * LIFETIME_PER_NODE);
    return performance.now() - completed.at < lifetime;
}
