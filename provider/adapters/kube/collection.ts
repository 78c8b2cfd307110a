/**
 * A collection, such as the Nodes or a namespace's pods, that is read many times per node of a rollout. Listing it each
 * time would make the cost of a rollout quadratic, so a large one is listed once and then updated through a watch.
 *
 * A read is as fresh as a list. It first asks the API server for the current resourceVersion, and then
 * watches from the last known one until an event or a bookmark has reached the current one. No watch stays open between
 * reads, so a connection that has gone silent cannot be mistaken for a cluster in which nothing changes.
 *
 * `ListWatch` of @kubernetes/client-node is not used: it opens its own connections, and cannot wait for a version.
 */
import { recover } from "../../basics/errors";
import { reportedElsewhere } from "../../basics/best-effort";
import { ReadBatcher } from "../../basics/read-batcher";
import { GONE } from "./errors";
import { PAGE_SIZE } from "./index";
import { JsonReader } from "./json-reader";
import { type KubeRequester, type Parse } from "./requester";

/**
 * The API server sends a bookmark 2 s before a watch times out, and otherwise only once a minute. With this timeout,
 * the bookmark arrives after about a second (observed.md 7).
 */
const WATCH_SECONDS = 3;
/** After this many consecutive watches that did not catch up, the client only lists, which saves their timeouts. */
const MAX_FAILED_WATCHES = 3;
/** Selects no object, so that a list returns only its resourceVersion. */
const NO_OBJECT = "metadata.name=-";

/** The objects at one resourceVersion. */
interface View<T> {
    readonly version: bigint;
    /** By `namespace/name`. */
    readonly byKey: ReadonlyMap<string, T>;
    /** Sorted by key, like a list. */
    readonly items: readonly T[];
}

/** The changes up to `version`, by key. A deleted object is `undefined`. */
interface Changes<T> {
    readonly version: bigint;
    readonly byKey: ReadonlyMap<string, T | undefined>;
}

/**
 * Belongs to one API server's client. Another helper controller, or a restart of k0s, means a new client and a new list,
 * because the same resourceVersion has another meaning in a restored cluster or an isolated copy.
 */
export class Collection<T> {
    private view: View<T> | undefined;
    private failedWatches = 0;
    private firstList: Promise<readonly T[]> | undefined;
    private readonly batcher = new ReadBatcher<undefined, readonly T[]>(() => this.update());

    constructor(
        private readonly requester: KubeRequester,
        private readonly path: string,
        private readonly parse: Parse<T>,
    ) {}

    /** Includes every change that was committed before the call. */
    async read(): Promise<readonly T[]> {
        if (this.firstList === undefined) return (this.firstList = this.list());
        // Only the first list shows whether the collection is large. Its failure is reported to its own caller.
        await reportedElsewhere(this.firstList);
        return this.view === undefined ? this.list() : this.batcher.read(undefined);
    }

    private async update(): Promise<readonly T[]> {
        const { view } = this;
        const current = view && (await this.currentVersion());
        // A lower version means that etcd has been restored.
        if (view === undefined || current === undefined || current < view.version) return this.list();
        if (current === view.version) return view.items;
        const changes = await this.watch(view.version, current);
        if (changes !== "failed") this.failedWatches = 0;
        else this.failedWatches += 1;
        if (typeof changes === "string") return this.list();
        this.view = applyChanges(view, changes);
        return this.view.items;
    }

    private async list(): Promise<readonly T[]> {
        const { items: entries, resourceVersion } = await this.requester.listWithVersion(
            this.path,
            (json) => [keyOf(json), this.parse(json)] as const,
        );
        const items = entries.map(([, item]) => item);
        const version = parseVersion(resourceVersion);
        // One page arrives sooner than a bookmark.
        const isWorthWatching = items.length > PAGE_SIZE && this.failedWatches < MAX_FAILED_WATCHES;
        this.view = isWorthWatching && version !== undefined ? { version, byKey: new Map(entries), items } : undefined;
        return items;
    }

    /** A list without a resourceVersion is a quorum read. It also brings the API server's watch cache up to date. */
    private async currentVersion(): Promise<bigint | undefined> {
        const list = await this.requester.listWithVersion(this.path, keyOf, { fieldSelector: NO_OBJECT });
        return parseVersion(list.resourceVersion);
    }

    /** `expired`: the API server no longer has the events since `from` (410 Gone). */
    private async watch(from: bigint, until: bigint): Promise<Changes<T> | "expired" | "failed"> {
        const query = `watch=true&allowWatchBookmarks=true&timeoutSeconds=${WATCH_SECONDS}&resourceVersion=${from}`;
        const byKey = new Map<string, T | undefined>();
        let result: Changes<T> | "expired" | "failed" = "failed";
        const onEvent = (line: string): boolean => {
            const event: unknown = JSON.parse(line);
            const type = JsonReader.of(event).requiredString("type");
            const { object } = event as { readonly object: unknown };
            if (type === "ERROR") {
                if (JsonReader.of(object).integer("code") === GONE) result = "expired";
                return true;
            }
            if (type === "ADDED" || type === "MODIFIED") byKey.set(keyOf(object), this.parse(object));
            else if (type === "DELETED") byKey.set(keyOf(object), undefined);
            else if (type !== "BOOKMARK") return true;
            const version = parseVersion(JsonReader.of(object).object("metadata").string("resourceVersion"));
            if (version !== undefined && version >= until) result = { version, byKey };
            return result !== "failed";
        };
        // The list that follows a failure reports the cause, if the API server is really unavailable.
        await recover(this.requester.readLines(`${this.path}?${query}`, onEvent), "any", () => undefined);
        return result;
    }
}

/** The collections of one kind, such as one for each namespace, by path. */
export function collectionsOf<T>(requester: KubeRequester, parse: Parse<T>): (path: string) => Collection<T> {
    const byPath = new Map<string, Collection<T>>();
    return (path) => byPath.getOrInsertComputed(path, () => new Collection(requester, path, parse));
}

function applyChanges<T>(view: View<T>, { version, byKey: changed }: Changes<T>): View<T> {
    if (changed.size === 0) return { ...view, version };
    const byKey = new Map(view.byKey);
    for (const [key, item] of changed) {
        if (item === undefined) byKey.delete(key);
        else byKey.set(key, item);
    }
    return { version, byKey, items: [...byKey.keys()].sort().map((key) => byKey.get(key) as T) };
}

function keyOf(json: unknown): string {
    const metadata = JsonReader.of(json).object("metadata");
    return `${metadata.string("namespace") ?? ""}/${metadata.requiredString("name")}`;
}

/** The versions of one resource type are etcd revisions, and can be compared as integers. */
function parseVersion(resourceVersion: string | undefined): bigint | undefined {
    return /^[1-9]\d*$/.test(resourceVersion ?? "") ? BigInt(resourceVersion ?? "") : undefined;
}
