/** The watch cache of the simulated API server. A watch is served as one response, which ends with a bookmark. */
import type { SimCluster } from "../k0s/cluster";
import type { KubeObject, Resource, StoreChange } from "../model/store";
import { StatusError } from "./api-request";

/**
 * kube-apiserver sends a bookmark about 2 s before a watch times out. With a timeout of 3 s, the bookmark arrives after
 * 1–2 s (see docs/development/observed.md 7).
 */
export const BOOKMARK_SECONDS = 1.25;
/** kube-apiserver keeps at least this many events, and at least those of this many seconds. */
const RETENTION = { events: 100, seconds: 75 };
const EVENT_TYPES = { created: "ADDED", changed: "MODIFIED", deleted: "DELETED" } as const;

interface RecordedChange {
    readonly time: number;
    readonly revision: number;
    readonly change: StoreChange;
    readonly object: KubeObject;
}

/** The recent changes to the objects of one resource type. */
export class WatchHistory {
    private readonly entries: RecordedChange[] = [];
    /** A watch must start at this revision or a later one. */
    private oldestRevision: number;

    constructor(private readonly cluster: SimCluster) {
        this.oldestRevision = cluster.store.currentRevision;
    }

    /** Records a change at the store's current revision. */
    record(object: KubeObject, change: StoreChange): void {
        const { entries, cluster } = this;
        const time = cluster.world.clock.now;
        entries.push({ time, revision: cluster.store.currentRevision, change, object });
        while (entries.length > RETENTION.events && (entries[0]?.time ?? time) < time - RETENTION.seconds)
            this.oldestRevision = entries.shift()?.revision ?? this.oldestRevision;
    }

    /** Returns the events of a watch that starts after this revision, or an error event if the revision is too old. */
    since(startRevision: number, namespace?: string): object[] {
        if (startRevision < this.oldestRevision) {
            const message = `too old resource version: ${startRevision} (${this.oldestRevision})`;
            return [{ type: "ERROR", object: new StatusError(410, "Expired", message).response.content }];
        }
        const events = this.entries
            .filter(({ revision }) => revision > startRevision)
            .filter(({ object }) => namespace === undefined || object.metadata.namespace === namespace)
            .map(({ revision, change, object }) => ({
                type: EVENT_TYPES[change],
                object: { ...object, metadata: { ...object.metadata, resourceVersion: String(revision) } },
            }));
        const metadata = { resourceVersion: String(this.cluster.store.currentRevision) };
        return [...events, { type: "BOOKMARK", object: { metadata } }];
    }
}

const histories = new WeakMap<SimCluster, Map<string, WatchHistory>>();

/** Returns the history of a resource type. Recording starts with the first call, because most resource types are never watched. */
export function watchHistoryOf(cluster: SimCluster, { plural }: Resource): WatchHistory {
    const byPlural = histories.get(cluster) ?? new Map<string, WatchHistory>();
    if (!histories.has(cluster)) {
        histories.set(cluster, byPlural);
        // This watcher runs first, because other watchers may change further objects.
        cluster.watchers.unshift((resource, object, change) => byPlural.get(resource.plural)?.record(object, change));
    }
    const history = byPlural.get(plural) ?? new WatchHistory(cluster);
    byPlural.set(plural, history);
    return history;
}
