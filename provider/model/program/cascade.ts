/**
 * Limits cascading deletes (safety.md 32).
 *
 * Before Pulumi replaces a VM with `deleteBeforeReplace`, it deletes the node resource that depends on the VM. Such
 * deletes are called a "cascade". For example, a new image for the VMs of c1, c2 and c3 could make Pulumi delete all
 * three controllers before it creates any new VM. The provider refuses a delete that would leave too few nodes.
 */
import { adviceText } from "../../basics/errors";
import { formatCount } from "../../basics/text";
import type { NodeKind } from "../inputs";

/**
 * The name of the internal input that saves a node's `CascadeLimit` in the Pulumi state. In a cascade, Pulumi deletes
 * the node before the provider receives its new inputs. So the limit must come from the previous `pulumi up`.
 */
export const CASCADE_LIMIT_INPUT = "__cascadeLimit";

/**
 * A control plane or worker pool component sets this limit on its nodes if the VMs are created outside the component.
 * The component then cannot control the order in which Pulumi replaces the VMs.
 */
export interface CascadeLimit {
    /** How many controllers of the cluster, or workers of the pool, must stay. */
    readonly minimum: number;
    /** The keys of a worker pool's `hosts` input. They identify the workers that count towards `minimum`. */
    readonly keys?: readonly string[];
}

/** A cascade in progress, with the limit that applies to it. */
export interface Cascade extends CascadeLimit {
    /**
     * The nodes that the cascade has begun to delete. They no longer count towards `minimum`. A worker is identified by
     * `token`, its resource's unique ID. A controller is identified by its etcd `memberId`.
     */
    readonly departingNodes: readonly { readonly token: string; readonly memberId?: string | undefined }[];
}

export const ONE_MACHINE_PER_RUN_ADVICE = adviceText([
    "Replace one machine per `pulumi up`, and keep the previous settings of the others; a node that is " +
        "missing must join first.",
    'In Node.js, the `machine` callback with `strategy: "in-place"` replaces all of them in one run.',
]);

export function describeShortfall(kind: NodeKind, remainingCount: number, minimum: number): string {
    const input = kind === "worker" ? "maxUnavailable" : "cluster.minControllers";
    return `too many nodes would be removed before their machines are replaced: ${formatCount(remainingCount, kind)} would be left, but ${input} requires ${minimum}`;
}
