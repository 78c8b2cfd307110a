/** In a cascade, the engine deletes a node ahead of a machine that is deleted first, before the program has declared that node (safety.md 32). */
import { counted } from "../basics/text";
import type { NodeKind } from "./inputs";

/** The hidden input that holds the `CascadeLimit`. The stored inputs are all that a cascade shows to the provider. */
export const STORED_LIMIT = "__cascadeLimit";

/** Of a component that does not create its machines, and so cannot make them take turns. */
export interface CascadeLimit {
    /** How many controllers of the cluster, or workers of the pool, must stay. */
    readonly minimum: number;
    /** The keys of a pool's hosts. */
    readonly keys?: readonly string[];
}

export interface Cascade extends CascadeLimit {
    /** The nodes of all cascades of this run so far. */
    readonly leaving: readonly { readonly token: string; readonly memberId?: string | undefined }[];
}

export const FEWER_MACHINES =
    "Replace one machine per `pulumi up`, and keep the previous settings of the others; a node that is missing must join first. " +
    'In Node.js, the `machine` callback with `strategy: "in-place"` replaces all of them in one run.';

export function describeShortfall(kind: NodeKind, left: number, minimum: number): string {
    const input = kind === "worker" ? "maxUnavailable" : "cluster.minControllers";
    return `too many nodes leave ahead of their machines: ${counted(left, kind)} would be left, but ${input} requires ${minimum}`;
}
