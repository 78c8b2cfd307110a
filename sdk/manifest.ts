/**
 * Builds the "manifest": the list of nodes that the program declares. A provider sees one resource at a time, so some
 * nodes ("carriers") pass it this list as an extra input. See `provider/model/manifest.ts`.
 */
import type { NodeKind } from "../provider/model/inputs";
import type { DeclaredGroup, ClusterLinks } from "../provider/model/manifest";
import { nodeKey } from "../provider/model/owner";
import { ManifestDelivery } from "./manifest-delivery";

/**
 * How many workers carry the manifest, in addition to all controllers. Limited because each copy enlarges the state.
 */
const MAX_WORKER_CARRIERS = 8;

/**
 * The declarations that the program makes synchronously, before the next microtask runs. Collecting them for longer
 * would make the manifest depend on timing.
 */
interface DeclarationBatch {
    /** One group for each component or standalone node. */
    readonly groups: DeclaredGroup[];
    /** For each group, the controller addresses and the control plane prefix that identify its cluster. */
    readonly links: (ClusterLinks | undefined)[];
    /** `groups` and `links` as JSON, which a carrier adds to its hidden input `intent`. */
    readonly payload: Record<"manifest" | "links", Promise<string | undefined>>;
    readonly nodeCounts: Record<NodeKind, number>;
    readonly delivery: ManifestDelivery;
    isIncomplete?: true;
}

let currentBatch: DeclarationBatch | undefined;

function getOrStartBatch(): DeclarationBatch {
    if (currentBatch !== undefined) return currentBatch;
    const [groups, links]: [DeclarationBatch["groups"], DeclarationBatch["links"]] = [[], []];
    const isComplete = Promise.resolve().then(() => {
        const isIncomplete = currentBatch?.isIncomplete === true;
        currentBatch = undefined;
        return !isIncomplete;
    });
    const encodeWhenComplete = async (list: unknown): Promise<string | undefined> =>
        (await isComplete) ? JSON.stringify(list) : undefined;
    const payload = { manifest: encodeWhenComplete(groups), links: encodeWhenComplete(links) };
    const delivery = new ManifestDelivery(() => ({
        name: nodeKey(groups[0]?.kind ?? "worker", groups[0]?.prefix),
        intent: payload,
    }));
    return (currentBatch = { groups, links, payload, delivery, nodeCounts: { controller: 0, worker: 0 } });
}

export function declareGroup(group: DeclaredGroup, links: ClusterLinks | undefined): void {
    getOrStartBatch().groups.push(group);
    getOrStartBatch().links.push(links);
}

/**
 * Call if a declaration throws. Earlier nodes still reach the engine, and a partial manifest would report the later
 * nodes as removed.
 */
export function discardManifest(): void {
    getOrStartBatch().isIncomplete = true;
}

/** Counts the node that is being declared, and returns its manifest. Undefined if enough other nodes carry it. */
export function manifestForNextNode(kind: NodeKind): DeclarationBatch["payload"] | undefined {
    getOrStartBatch().nodeCounts[kind] += 1;
    return carriesManifest(kind) ? getOrStartBatch().payload : undefined;
}

/** Call right after constructing a node, so that the manifest is still sent if Pulumi skips all carriers. */
export function watchManifestDelivery(kind: NodeKind, node: Parameters<ManifestDelivery["watch"]>[0]): void {
    getOrStartBatch().delivery.watch(node, carriesManifest(kind));
}

function carriesManifest(kind: NodeKind): boolean {
    return kind === "controller" || getOrStartBatch().nodeCounts.worker <= MAX_WORKER_CARRIERS;
}

/** Resolves to true if the current batch of declarations ends without containing any node. */
export async function isBatchWithoutNodes(): Promise<boolean> {
    const { nodeCounts, payload } = getOrStartBatch();
    await payload.manifest;
    return nodeCounts.controller + nodeCounts.worker === 0;
}
