import type { ControllerAddress } from "../model/inputs";
import { type Bag, bagOf, holdsUnknown, isBag } from "../model/bag";

/** The controllers that one resource's inputs or outputs list. */
interface Mention {
    readonly clusterId: string | undefined;
    readonly controllers: readonly ControllerAddress[];
    /**
     * The controllers may belong to another cluster, so they are offered only to operations that have a cluster ID to
     * verify.
     */
    readonly isTentative: boolean;
}

interface Reached {
    readonly ids: Set<string>;
    readonly hosts: Set<string>;
}

/**
 * Collects the controller addresses from all inputs and outputs that Pulumi passes to this process.
 *
 * A resource's own list may not lead to its cluster. For example, if controllers A, B and C are replaced by D, E and F,
 * the creates list only the blank hosts D to F, and the last delete lists only A to C, which have left.
 */
export class KnownControllers {
    private readonly mentions = new Map<string, Mention>();

    /**
     * Records the controllers in a resource's inputs or outputs. Skips incomplete entries and those with unknown
     * values.
     */
    remember(bag: Bag, isTentative = false): void {
        const cluster = bagOf(bag["cluster"]);
        const controllers = controllersIn(cluster, impliedControllers(bag));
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
     * The controllers that are linked to `clusterId` or to one of `hosts`, excluding `hosts` themselves. Links are
     * transitive: if one resource lists A and B, and another lists B and C, then A leads to B and C. The caller must
     * still verify that each result belongs to the cluster. If the ID is not known yet, pass all hosts that the program
     * lists.
     */
    of(clusterId: string | undefined, hosts: readonly string[]): ControllerAddress[] {
        return this.follow(clusterId, hosts).controllers;
    }

    /** The ID of a cluster that these hosts are linked to, directly or transitively. */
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

/**
 * The address that a controller's own state adds: its host if it is serving, or the controller that it is still joining
 * through.
 */
function impliedControllers({ role, status, host, connection, helperHost }: Bag): readonly unknown[] {
    const { hostKey: _, ...login } = bagOf(connection);
    if (role !== "worker" && status === "joining") return [{ host: helperHost, connection: login }];
    const serves = role !== "worker" && (status === "ready" || status === "degraded");
    return serves ? [{ host, connection }] : [];
}

/** The entries of `cluster.controllers` and of `more`, except those that are incomplete or have unknown values. */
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
