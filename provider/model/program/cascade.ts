/**
 * Limits cascading deletes (safety.md 32).
 *
 * Before Pulumi replaces a VM with `deleteBeforeReplace`, it deletes the node resource that depends on the VM. Such
 * deletes are called a "cascade". For example, a new image for the VMs of c1, c2 and c3 could make Pulumi delete all
 * three controllers before it creates any new VM. The provider refuses a delete that would leave too few nodes.
 */
import { adviceText } from "../../basics/errors";
import { formatCount } from "../../basics/text";
import type { NodeKind, Role } from "../inputs";
import type { NodeStatus } from "../outputs";
import { objectOrEmpty, type RawObject } from "../raw-object";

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

/** True if a controller with these inputs may leave only while no other one is out. `minControllers` defaults to 1. */
export function leavesAlone(inputs: RawObject): boolean {
    const { minControllers = 1 } = objectOrEmpty(inputs["cluster"]);
    return inputs[CASCADE_LIMIT_INPUT] === undefined && minControllers === 1;
}

interface StoredNode {
    readonly role: Role;
    readonly status: NodeStatus;
    readonly clusterId?: string | undefined;
}

/** True if `other` is a controller of the same cluster, and the state does not show it to be down. */
export function isFellowController({ clusterId }: StoredNode, other: StoredNode): boolean {
    return other.role !== "worker" && other.clusterId === clusterId && ["ready", "degraded"].includes(other.status);
}

export const CONTROLLERS_AT_ONCE =
    "more than one controller would be out of the cluster at a time while machines are replaced";

export const TAKE_TURNS_ADVICE = adviceText([
    "Replace one machine per `pulumi up`, and keep the previous settings of the others; a node that is " +
        "missing must join first.",
    "To replace all in one run, give each machine the previous node in `dependsOn`, and derive no `host` or `triggers` from another node.",
    'In Node.js, the `machine` callback with `strategy: "in-place"` does that.',
]);

export function describeShortfall(kind: NodeKind, remainingCount: number, minimum: number): string {
    const input = kind === "worker" ? "maxUnavailable" : "cluster.minControllers";
    return `too many nodes would be removed before their machines are replaced: ${formatCount(remainingCount, kind)} would be left, but ${input} requires ${minimum}`;
}
