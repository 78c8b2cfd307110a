/**
 * The way in: what Pulumi's state refers to as `require("pulumi-mke/provider")`, by these names, for as long as any state exists.
 */
import { engineAddress, watchEngine } from "./basics/engine";
import { type Bag, bagOf } from "./model/bag";
import { type NodeProvider, nodeProvider } from "./node-provider";
import { stopOnCancel } from "./run/cancel";
import { Run } from "./run/run";

export type { NodeProvider } from "./node-provider";
import { bootstrapProvider } from "./bootstrap-provider";

watchEngine();

/** One process is one run. */
const run = new Run();

if (engineAddress(process.argv) !== undefined) stopOnCancel(run);

export const controller: NodeProvider = nodeProvider("controller", run);
export const worker: NodeProvider = nodeProvider("worker", run);
export const bootstrap: NodeProvider = bootstrapProvider;

/** For the resource that delivers the manifest of a run in which no node could (`sdk/unseen.ts`). */
export const manifest = {
    check({ intent, ...inputs }: Bag): Promise<{ inputs: Bag }> {
        run.program.declare(bagOf(intent));
        return Promise.resolve({ inputs });
    },
};
