/**
 * Builds the "manifest": the list of nodes that the program declares. A provider sees one resource at a time, so some
 * nodes ("carriers") pass it this list as an extra input. See `provider/model/manifest.ts`.
 */
import type { NodeKind } from "../provider/model/inputs";
import type { DeclaredGroup, Links } from "../provider/model/manifest";
import { nodeKey } from "../provider/model/owner";
import { Delivery } from "./unseen";

/**
 * How many workers carry the manifest, in addition to all controllers. Limited because each copy enlarges the state.
 */
const WORKER_CARRIERS = 8;

/**
 * The declarations that the program makes synchronously, before the next microtask runs. Collecting them for longer
 * would make the manifest depend on timing.
 */
interface Batch {
    readonly groups: DeclaredGroup[];
    /** For each group, the controller addresses and the control plane prefix that identify its cluster. */
    readonly links: (Links | undefined)[];
    /** The parts of `NodeIntent` that a carrier adds. */
    readonly carried: Record<"manifest" | "links", Promise<string | undefined>>;
    readonly carriers: Record<NodeKind, number>;
    readonly delivery: Delivery;
    isIncomplete?: true;
}

let open: Batch | undefined;

function batch(): Batch {
    if (open !== undefined) return open;
    const [groups, links]: [Batch["groups"], Batch["links"]] = [[], []];
    const isComplete = Promise.resolve().then(() => {
        const isIncomplete = open?.isIncomplete === true;
        open = undefined;
        return !isIncomplete;
    });
    const encoded = async (list: unknown): Promise<string | undefined> =>
        (await isComplete) ? JSON.stringify(list) : undefined;
    const carried = { manifest: encoded(groups), links: encoded(links) };
    const delivery = new Delivery(() => ({
        name: nodeKey(groups[0]?.kind ?? "worker", groups[0]?.prefix),
        intent: carried,
    }));
    return (open = { groups, links, carried, delivery, carriers: { controller: 0, worker: 0 } });
}

export function declareGroup(group: DeclaredGroup, links: Links | undefined): void {
    batch().groups.push(group);
    batch().links.push(links);
}

/**
 * Call if a declaration throws. Earlier nodes still reach the engine, and a partial manifest would report the later
 * nodes as removed.
 */
export function discardManifest(): void {
    batch().isIncomplete = true;
}

/** Counts the node that is being declared, and returns its manifest. Undefined if enough other nodes carry it. */
export function manifestFor(kind: NodeKind): Batch["carried"] | undefined {
    batch().carriers[kind] += 1;
    return isCarrier(kind) ? batch().carried : undefined;
}

/** Call right after constructing a node, so that the manifest is still sent if Pulumi skips all carriers. */
export function watchDelivery(kind: NodeKind, node: Parameters<Delivery["watch"]>[0]): void {
    batch().delivery.watch(node, isCarrier(kind));
}

function isCarrier(kind: NodeKind): boolean {
    return kind === "controller" || batch().carriers.worker <= WORKER_CARRIERS;
}

/** Resolves to true if the current batch of declarations ends without containing any node. */
export async function isDeclaredAlone(): Promise<boolean> {
    const { carriers, carried } = batch();
    await carried.manifest;
    return carriers.controller + carriers.worker === 0;
}
