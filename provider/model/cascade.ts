/**
 * A "cascade": when a VM is replaced with `deleteBeforeReplace`, Pulumi first deletes the node that depends on it,
 * before the program has declared that node again. Replacing many VMs this way could remove too many nodes at once
 * (safety.md 32).
 */
import { counted } from "../basics/text";
import type { NodeKind } from "./inputs";

/**
 * The hidden input that holds the `CascadeLimit`. It is stored because the provider sees only stored inputs in a
 * cascade.
 */
export const STORED_LIMIT = "__cascadeLimit";

/** Set by a component that does not create its own machines, and so cannot order their replacement. */
export interface CascadeLimit {
    /** How many controllers of the cluster, or workers of the pool, must stay. */
    readonly minimum: number;
    /** The keys of a pool's hosts. */
    readonly keys?: readonly string[];
}

export interface Cascade extends CascadeLimit {
    /** The nodes that Pulumi has so far begun to delete in this run because their VMs are being replaced. */
    readonly leaving: readonly { readonly token: string; readonly memberId?: string | undefined }[];
}

export const FEWER_MACHINES =
    "Replace one machine per `pulumi up`, and keep the previous settings of the others; a node that is missing must join first. " +
    'In Node.js, the `machine` callback with `strategy: "in-place"` replaces all of them in one run.';

export function describeShortfall(kind: NodeKind, left: number, minimum: number): string {
    const input = kind === "worker" ? "maxUnavailable" : "cluster.minControllers";
    return `too many nodes leave ahead of their machines: ${counted(left, kind)} would be left, but ${input} requires ${minimum}`;
}
