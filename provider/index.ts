/**
 * Entry point of the dynamic providers. Pulumi's state contains code that calls `require("pulumi-mke/provider")` and
 * uses these exports by name, so they must never be renamed or removed.
 */
import { engineAddress, watchEngine } from "./basics/engine";
import { type Bag, bagOf } from "./model/bag";
import { type NodeProvider, createNodeProvider } from "./node-provider";
import { stopOnCancel } from "./run/cancel";
import { Run } from "./run/run";

export type { NodeProvider } from "./node-provider";
import { bootstrapProvider } from "./bootstrap-provider";

watchEngine();

/** Pulumi starts one provider process per command, so all operations of that command share this object. */
const run = new Run();

if (engineAddress(process.argv) !== undefined) stopOnCancel(run);

export const controller: NodeProvider = createNodeProvider("controller", run);
export const worker: NodeProvider = createNodeProvider("worker", run);
export const bootstrap: NodeProvider = bootstrapProvider;

/**
 * Receives the manifest, the list of all nodes that the program declares. It normally arrives in a node's hidden input
 * `intent`. If no node can deliver it, an extra resource with this provider does (`sdk/manifest-delivery.ts`).
 */
export const manifest = {
    check({ intent, ...inputs }: Bag): Promise<{ inputs: Bag }> {
        run.program.recordManifest(bagOf(intent));
        return Promise.resolve({ inputs });
    },
};
