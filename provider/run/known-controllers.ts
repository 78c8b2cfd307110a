import type { ControllerAddress } from "../model/inputs";
import { type RawObject, objectOrEmpty, containsUnknown, isObject, asArray, asKnownString } from "../model/raw-object";

/** The controllers that one resource's inputs or outputs list. */
interface ControllerList {
    readonly clusterId: string | undefined;
    readonly controllers: readonly ControllerAddress[];
    /**
     * True for the new inputs of a replaced worker, which may be moving to another cluster. The list is then used only
     * in searches by cluster ID, because only a caller that knows the ID can reject a wrong controller.
     */
    readonly isTentative: boolean;
}

/** The cluster IDs and controller hosts that a search has reached so far. */
interface LinkedSet {
    readonly ids: Set<string>;
    readonly hosts: Set<string>;
}

/**
 * Finds other controllers to connect to when a resource's own `cluster.controllers` has no running controller.
 *
 * For example, a run replaces controllers c1-c3 with c4-c6. The inputs of the creates list only c4-c6, which do not run
 * k0s yet. The stored inputs of the last delete list only c1-c3, which are gone or leaving.
 *
 * This class therefore collects the controller lists from all inputs and outputs that Pulumi passes to this process.
 * Two lists are "linked" if they share a cluster ID or a host, so they probably describe the same cluster.
 */
export class KnownControllers {
    private readonly lists = new Map<string, ControllerList>();
    /** The new address of each machine that has moved, by its old address. */
    private readonly moves = new Map<string, string>();

    /** `update` adapts an entry, which may come from the state, to the current program. */
    constructor(private readonly update = (controller: ControllerAddress): ControllerAddress => controller) {}

    /** Stored lists still have the old address, where another machine may respond by now. */
    recordMove(from: string, to: string): void {
        this.moves.set(from, to);
    }

    /**
     * Records the controllers in a resource's inputs or outputs. Skips incomplete entries and those with unknown
     * values.
     */
    remember(properties: RawObject, isTentative = false): void {
        const cluster = objectOrEmpty(properties["cluster"]);
        const controllers = parseControllers(cluster, impliedControllers(properties));
        const clusterId = asKnownString(properties["clusterId"] ?? cluster["id"]);
        if (controllers.length === 0) return;
        this.lists.set(JSON.stringify([clusterId, controllers, isTentative]), {
            clusterId,
            controllers,
            isTentative,
        });
    }

    /**
     * Returns the controllers that are linked to `clusterId` or to one of `hosts`, excluding `hosts` themselves. Links
     * are transitive: given the lists [c1, c2] and [c2, c3], a search for c1 returns c2 and c3.
     *
     * The caller must still verify that each result belongs to the cluster. If the cluster ID is not known yet, pass
     * all hosts that the Pulumi program lists.
     */
    findLinked(clusterId: string | undefined, hosts: readonly string[]): ControllerAddress[] {
        const newAddresses = new Set(this.moves.values());
        return this.traverseLinks(clusterId, hosts)
            .controllers.filter(({ host }) => !this.moves.has(host) || newAddresses.has(host))
            .map(this.update);
    }

    /** The ID of a cluster that these hosts are linked to, directly or transitively. */
    findClusterId(hosts: readonly string[]): string | undefined {
        return this.traverseLinks(undefined, hosts).ids[0];
    }

    private traverseLinks(
        clusterId: string | undefined,
        hosts: readonly string[],
    ): { controllers: ControllerAddress[]; ids: string[] } {
        const controllersByHost = new Map<string, ControllerAddress>();
        const linked: LinkedSet = { ids: new Set(clusterId === undefined ? [] : [clusterId]), hosts: new Set(hosts) };
        const unvisited = new Set([...this.lists.values()].filter((list) => !mayBeOtherCluster(list, clusterId)));
        // Repeat until a pass finds no further linked list.
        for (let previousSize = -1; previousSize !== unvisited.size;) {
            previousSize = unvisited.size;
            for (const list of unvisited) {
                if (!isLinked(list, linked)) continue;
                unvisited.delete(list);
                if (list.clusterId !== undefined) linked.ids.add(list.clusterId);
                for (const controller of list.controllers) {
                    linked.hosts.add(controller.host);
                    if (!hosts.includes(controller.host)) controllersByHost.set(controller.host, controller);
                }
            }
        }
        return { controllers: [...controllersByHost.values()], ids: [...linked.ids] };
    }
}

/**
 * A controller's outputs can reveal a running controller that `cluster.controllers` does not list. After the join, that
 * is the node's own host. During the join, it is `helperHost`, the existing controller that the join goes through.
 */
function impliedControllers({ role, status, host, connection, helperHost }: RawObject): readonly unknown[] {
    // Reuse the node's SSH credentials for `helperHost`, but not the host key, which differs for each machine.
    const { hostKey: _, ...credentials } = objectOrEmpty(connection);
    if (role !== "worker" && status === "joining") return [{ host: helperHost, connection: credentials }];
    const isServing = role !== "worker" && (status === "ready" || status === "degraded");
    return isServing ? [{ host, connection }] : [];
}

/**
 * The entries of `cluster.controllers` and of `extraEntries`, except those that are incomplete or have unknown values.
 */
export function parseControllers(cluster: unknown, extraEntries: readonly unknown[]): ControllerAddress[] {
    return [...asArray(objectOrEmpty(cluster)["controllers"]), ...extraEntries].filter(isAddress);
}

function isAddress(entry: unknown): entry is ControllerAddress {
    return (
        isObject(entry) && typeof entry["host"] === "string" && isObject(entry["connection"]) && !containsUnknown(entry)
    );
}

function mayBeOtherCluster(list: ControllerList, clusterId: string | undefined): boolean {
    if (clusterId === undefined) return list.isTentative;
    return list.clusterId !== undefined && list.clusterId !== clusterId;
}

function isLinked(list: ControllerList, linked: LinkedSet): boolean {
    if (list.clusterId !== undefined && linked.ids.has(list.clusterId)) return true;
    return list.controllers.some(({ host }) => linked.hosts.has(host));
}
