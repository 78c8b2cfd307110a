/**
 * Entry point of the dynamic providers. Pulumi's state contains code that calls `require("pulumi-mke/provider")` and
 * uses these exports by name, so they must never be renamed or removed.
 */
import { engineAddress, watchEngine } from "./basics/engine";
import { createJoinTokenProvider } from "./join-token-provider";
import type { RawObject } from "./model/raw-object";
import { type NodeProvider, createNodeProvider } from "./node-provider";
import { stopOnCancel } from "./run/cancel";
import { Run } from "./run/run";

export type { NodeProvider } from "./node-provider";
import { createBootstrapProvider } from "./bootstrap-provider";

watchEngine();

/** Pulumi starts one provider process per command, so all operations of that command share this object. */
const run = new Run();

// Handle Ctrl-C only if the Pulumi engine started this process as a provider.
if (engineAddress(process.argv) !== undefined) stopOnCancel(run);

export const controller: NodeProvider = createNodeProvider("controller", run);
export const worker: NodeProvider = createNodeProvider("worker", run);
export const bootstrap: NodeProvider = createBootstrapProvider(run);
export const joinToken: NodeProvider = createJoinTokenProvider(run);

/**
 * To tell a replacement from `pulumi destroy`, the node providers need the list of all nodes that the program declares.
 * That list is called the manifest. Node resources normally pass the manifest in their hidden input `intent`.
 *
 * Pulumi may skip those resources, for example if creating their VMs failed. `sdk/manifest-delivery.ts` then registers
 * an extra resource that only carries the manifest. This object is the provider of that extra resource.
 */
export const manifest = {
    check({ intent, ...inputs }: RawObject): Promise<{ inputs: RawObject }> {
        run.program.recordManifest(intent);
        return Promise.resolve({ inputs });
    },
};
