import type { ControllerAddress } from "../model/inputs";
import { type Bag, bagOf, containsUnknown, isBag } from "../model/bag";

/** The controllers that one resource's inputs or outputs list. */
interface ControllerList {
    readonly clusterId: string | undefined;
    readonly controllers: readonly ControllerAddress[];
    /**
     * The controllers may belong to another cluster, so they are offered only to operations that have a cluster ID to
     * verify.
     */
    readonly isTentative: boolean;
}

interface LinkedSet {
    readonly ids: Set<string>;
    readonly hosts: Set<string>;
}

/**
 * Collects the controller addresses from all inputs and outputs that Pulumi passes to this process.
 *
 * A resource's own `cluster.controllers` may contain no running controller. For example, if controllers A, B and C are
 * replaced by D, E and F, the creates list only the blank hosts D to F, and the last delete lists only A to C, which
 * have left.
 */
export class KnownControllers {
    private readonly lists = new Map<string, ControllerList>();

    /**
     * Records the controllers in a resource's inputs or outputs. Skips incomplete entries and those with unknown
     * values.
     */
    remember(properties: Bag, isTentative = false): void {
        const cluster = bagOf(properties["cluster"]);
        const controllers = parseControllers(cluster, impliedControllers(properties));
        const id = properties["clusterId"] ?? cluster["id"];
        const clusterId = typeof id === "string" && !containsUnknown(id) ? id : undefined;
        if (controllers.length === 0) return;
        this.lists.set(JSON.stringify([clusterId, controllers, isTentative]), {
            clusterId,
            controllers,
            isTentative,
        });
    }

    /**
     * The controllers that are linked to `clusterId` or to one of `hosts`, excluding `hosts` themselves. Links are
     * transitive: if one resource lists A and B, and another lists B and C, then A leads to B and C. The caller must
     * still verify that each result belongs to the cluster. If the ID is not known yet, pass all hosts that the program
     * lists.
     */
    findLinked(clusterId: string | undefined, hosts: readonly string[]): ControllerAddress[] {
        return this.traverseLinks(clusterId, hosts).controllers;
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
 * The extra address that a controller's outputs imply: its own host if it is serving, or, if its join is unfinished,
 * the existing controller through which it is joining (`helperHost`).
 */
function impliedControllers({ role, status, host, connection, helperHost }: Bag): readonly unknown[] {
    const { hostKey: _, ...credentials } = bagOf(connection);
    if (role !== "worker" && status === "joining") return [{ host: helperHost, connection: credentials }];
    const isServing = role !== "worker" && (status === "ready" || status === "degraded");
    return isServing ? [{ host, connection }] : [];
}

/**
 * The entries of `cluster.controllers` and of `extraEntries`, except those that are incomplete or have unknown values.
 */
export function parseControllers(cluster: unknown, extraEntries: readonly unknown[]): ControllerAddress[] {
    const { controllers } = bagOf(cluster);
    const entries: readonly unknown[] = Array.isArray(controllers) ? controllers : [];
    return [...entries, ...extraEntries].filter(isAddress);
}

function isAddress(entry: unknown): entry is ControllerAddress {
    return isBag(entry) && typeof entry["host"] === "string" && isBag(entry["connection"]) && !containsUnknown(entry);
}

function mayBeOtherCluster(list: ControllerList, clusterId: string | undefined): boolean {
    if (clusterId === undefined) return list.isTentative;
    return list.clusterId !== undefined && list.clusterId !== clusterId;
}

function isLinked(list: ControllerList, linked: LinkedSet): boolean {
    if (list.clusterId !== undefined && linked.ids.has(list.clusterId)) return true;
    return list.controllers.some(({ host }) => linked.hosts.has(host));
}
