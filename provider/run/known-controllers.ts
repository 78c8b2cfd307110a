import type { ControllerAddress } from "../model/inputs";
import { type Bag, bagOf, holdsUnknown, isBag } from "../model/bag";

interface Mention {
    readonly clusterId: string | undefined;
    readonly controllers: readonly ControllerAddress[];
    /** The controllers may be those of another cluster, so they are candidates only for operations that pin this one. */
    readonly isTentative: boolean;
}

interface Reached {
    readonly ids: Set<string>;
    readonly hosts: Set<string>;
}

/**
 * Controllers that the bags of this process named. In a replacement of every controller the program names only new, blank
 * hosts, and a `delete` only hosts that have gone: the rest of what Pulumi handed to this process still leads to the cluster.
 */
export class KnownControllers {
    private readonly mentions = new Map<string, Mention>();

    /** Keeps what a bag (inputs or outputs) says about controllers. Incomplete and unknown entries are left out. */
    remember(bag: Bag, isTentative = false): void {
        const cluster = bagOf(bag["cluster"]);
        const controllers = controllersIn(cluster, itself(bag));
        const id = bag["clusterId"] ?? cluster["id"];
        const clusterId = typeof id === "string" && !holdsUnknown(id) ? id : undefined;
        if (controllers.length === 0) return;
        this.mentions.set(JSON.stringify([clusterId, controllers, isTentative]), {
            clusterId,
            controllers,
            isTentative,
        });
    }

    /**
     * Controllers mentioned together with this cluster's id, or together with one of these hosts, over any number of steps;
     * not the given hosts themselves. Candidates only: each must still prove that it belongs to the cluster. Where the id is
     * not known yet, give all hosts that the program names: what was said about them leads to an id.
     */
    of(clusterId: string | undefined, hosts: readonly string[]): ControllerAddress[] {
        return this.follow(clusterId, hosts).controllers;
    }

    /** The ID of a cluster that these hosts are linked to in the same way. */
    clusterOf(hosts: readonly string[]): string | undefined {
        return this.follow(undefined, hosts).ids[0];
    }

    private follow(
        clusterId: string | undefined,
        hosts: readonly string[],
    ): { controllers: ControllerAddress[]; ids: string[] } {
        const found = new Map<string, ControllerAddress>();
        const reached: Reached = { ids: new Set(clusterId === undefined ? [] : [clusterId]), hosts: new Set(hosts) };
        const left = new Set([...this.mentions.values()].filter((mention) => !contradicts(mention, clusterId)));
        for (let before = -1; before !== left.size;) {
            before = left.size;
            for (const mention of left) {
                if (!belongs(mention, reached)) continue;
                left.delete(mention);
                if (mention.clusterId !== undefined) reached.ids.add(mention.clusterId);
                for (const controller of mention.controllers) {
                    reached.hosts.add(controller.host);
                    if (!hosts.includes(controller.host)) found.set(controller.host, controller);
                }
            }
        }
        return { controllers: [...found.values()], ids: [...reached.ids] };
    }
}

/** A serving controller itself, or the helper of a controller that has not joined. */
function itself({ role, status, host, connection, helperHost }: Bag): readonly unknown[] {
    const { hostKey: _, ...login } = bagOf(connection);
    if (role !== "worker" && status === "joining") return [{ host: helperHost, connection: login }];
    const serves = role !== "worker" && (status === "ready" || status === "degraded");
    return serves ? [{ host, connection }] : [];
}

/** Those that a cluster lists, and `more`; incomplete and unknown entries are left out. */
export function controllersIn(cluster: unknown, more: readonly unknown[]): ControllerAddress[] {
    const { controllers } = bagOf(cluster);
    const listed: readonly unknown[] = Array.isArray(controllers) ? controllers : [];
    return [...listed, ...more].filter(isAddress);
}

function isAddress(entry: unknown): entry is ControllerAddress {
    return isBag(entry) && typeof entry["host"] === "string" && isBag(entry["connection"]) && !holdsUnknown(entry);
}

function contradicts(mention: Mention, clusterId: string | undefined): boolean {
    if (clusterId === undefined) return mention.isTentative;
    return mention.clusterId !== undefined && mention.clusterId !== clusterId;
}

function belongs(mention: Mention, reached: Reached): boolean {
    if (mention.clusterId !== undefined && reached.ids.has(mention.clusterId)) return true;
    return mention.controllers.some(({ host }) => reached.hosts.has(host));
}
