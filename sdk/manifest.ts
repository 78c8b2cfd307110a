/**
 * Builds the "manifest": the list of all nodes that the Pulumi program declares. It is unrelated to Kubernetes
 * manifests.
 *
 * Pulumi shows a provider one resource at a time. When it deletes worker w1, the provider cannot tell whether w2 takes
 * over or the whole stack is being destroyed. So the SDK passes the manifest to the provider in an internal input named
 * `intent`. The nodes whose `intent` includes the manifest are "carriers". See `provider/model/program/manifest.ts`.
 */
import type { NodeKind } from "../provider/model/inputs";
import type { NodeIntent } from "../provider/model/program/intent";
import type { DeclaredGroup, ClusterLinks } from "../provider/model/program/manifest";
import { nodeKey } from "../provider/model/program/owner";
import { ManifestDelivery } from "./manifest-delivery";
import { hasProgramFailed } from "./sdk-internals";

/**
 * How many workers carry the manifest, in addition to all controllers. Limited because each copy enlarges the state.
 */
const MAX_WORKER_CARRIERS = 8;

/**
 * The nodes that share one manifest: all those that the program declares synchronously, before the next microtask runs.
 * Nodes declared after an `await` start a new batch. Waiting for them would make the manifest depend on timing.
 */
interface DeclarationBatch {
    /** The manifest's content. A group is a component (a control plane or a worker pool) or a standalone node. */
    readonly groups: DeclaredGroup[];
    /**
     * `links[i]` identifies the cluster of `groups[i]`, by its controllers' addresses and the ID prefix of its control
     * plane component. Undefined if the SDK cannot tell the cluster.
     */
    readonly links: (ClusterLinks | undefined)[];
    /** For a carrier's `intent`, with `groups` and `links` as JSON. The promises resolve when the batch ends. */
    readonly payload: { readonly [Field in "manifest" | "links" | "hasFailed"]: Promise<NodeIntent[Field]> };
    readonly nodeCounts: Record<NodeKind, number>;
    /** The fallback if no carrier reaches the provider. See `watchManifestDelivery`. */
    readonly delivery: ManifestDelivery;
    /** Set by `discardManifest`. The manifest and the links in `payload` then resolve to undefined. */
    isIncomplete?: true;
}

let currentBatch: DeclarationBatch | undefined;

function getOrStartBatch(): DeclarationBatch {
    if (currentBatch !== undefined) return currentBatch;
    const groups: DeclaredGroup[] = [];
    const links: (ClusterLinks | undefined)[] = [];
    // End the batch in the next microtask.
    const isComplete = Promise.resolve().then(() => {
        const isIncomplete = currentBatch?.isIncomplete === true;
        currentBatch = undefined;
        return !isIncomplete;
    });
    const encodeWhenComplete = async (list: unknown): Promise<string | undefined> =>
        (await isComplete) ? JSON.stringify(list) : undefined;
    const hasFailed = isComplete.then(hasProgramFailed).then((result) => result || undefined);
    const payload = { manifest: encodeWhenComplete(groups), links: encodeWhenComplete(links), hasFailed };
    const delivery = new ManifestDelivery(() => ({
        name: nodeKey(groups[0]?.kind ?? "worker", groups[0]?.prefix),
        intent: payload,
    }));
    currentBatch = { groups, links, payload, delivery, nodeCounts: { controller: 0, worker: 0 } };
    return currentBatch;
}

export function declareGroup(group: DeclaredGroup, links: ClusterLinks | undefined): void {
    getOrStartBatch().groups.push(group);
    getOrStartBatch().links.push(links);
}

/**
 * Withholds the current batch's manifest. Call if declaring a node throws. Pulumi still processes the nodes declared
 * before the error. With a partial manifest, the provider would conclude that the other nodes were removed.
 */
export function discardManifest(): void {
    getOrStartBatch().isIncomplete = true;
}

/** Call once for each node being declared. Returns the manifest if the node is to be a carrier. */
export function manifestForNextNode(kind: NodeKind): DeclarationBatch["payload"] | undefined {
    getOrStartBatch().nodeCounts[kind] += 1;
    return carriesManifest(kind) ? getOrStartBatch().payload : undefined;
}

/**
 * Call right after constructing a node. Under `--continue-on-error`, Pulumi skips nodes whose dependencies failed. If
 * it skips all carriers, `ManifestDelivery` sends the manifest through an extra resource.
 */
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
