/**
 * The way in: what Pulumi's state refers to as `require("pulumi-mke/provider")`, by these names, for as long as any state exists.
 */
import { watchEngine } from "./basics/engine";
import { type NodeProvider, nodeProvider } from "./node-provider";
import { Run } from "./run/run";

export type { NodeProvider } from "./node-provider";
import { bootstrapProvider } from "./bootstrap-provider";

watchEngine();

/** One process is one run. */
const run = new Run();

export const controller: NodeProvider = nodeProvider("controller", run);
export const worker: NodeProvider = nodeProvider("worker", run);
export const bootstrap: NodeProvider = bootstrapProvider;
