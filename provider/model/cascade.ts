/**
 * A "cascade": when a VM is replaced with `deleteBeforeReplace`, Pulumi first deletes the node that depends on it,
 * before the program has declared that node again. Replacing many VMs this way could remove too many nodes at once
 * (safety.md 32).
 */
import { formatCount } from "../basics/text";
import type { NodeKind } from "./inputs";

/**
 * The hidden input that holds the `CascadeLimit`. It is stored because the provider sees only stored inputs in a
 * cascade.
 */
export const CASCADE_LIMIT_INPUT = "__cascadeLimit";

/**
 * Limits how many nodes a cascade may remove. A control plane or worker pool sets it if its VMs are created elsewhere
 * in the program, because it then cannot control the order in which they are replaced.
 */
export interface CascadeLimit {
    /** How many controllers of the cluster, or workers of the pool, must stay. */
    readonly minimum: number;
    /** The keys of a worker pool's `hosts` input. */
    readonly keys?: readonly string[];
}

export interface Cascade extends CascadeLimit {
    /**
     * The nodes that Pulumi has so far begun to delete in this run because their VMs are being replaced. `token` is the
     * unique ID that a node gets when it is created.
     */
    readonly departingNodes: readonly { readonly token: string; readonly memberId?: string | undefined }[];
}

export const ONE_MACHINE_PER_RUN_ADVICE =
    "Replace one machine per `pulumi up`, and keep the previous settings of the others; a node that is missing must join first. " +
    'In Node.js, the `machine` callback with `strategy: "in-place"` replaces all of them in one run.';

export function describeShortfall(kind: NodeKind, remainingCount: number, minimum: number): string {
    const input = kind === "worker" ? "maxUnavailable" : "cluster.minControllers";
    return `too many nodes leave ahead of their machines: ${formatCount(remainingCount, kind)} would be left, but ${input} requires ${minimum}`;
}
