import { shellQuoteIfNeeded } from "../basics/shell";
import { haveCommonAddress } from "./addresses";
import { type Bag, bagOf } from "./bag";
import type { BootstrapTicket } from "./bootstrap";
import type { CascadeLimit } from "./cascade";
import type { NodeKind } from "./inputs";
import type { KnownNode } from "./outputs";

/**
 * Facts about a resource that Pulumi does not pass to providers. The SDK sends them as the property `lifecycle`, which
 * is stored with the inputs. The property is absent for a resource that is not in a component and has none of these
 * options, and in state written by 0.2.0 or earlier.
 */
export interface Lifecycle {
    /**
     * Identifies the node's component (a control plane or worker pool). A node's `owner`, the ID of its resource, is
     * this prefix followed by the node's key in the component's `hosts`.
     */
    readonly component?: string;
    readonly protect?: true;
    readonly retainOnDelete?: true;
    /** Its control plane has `onDestroy: "reset"`. */
    readonly resetsOnDestroy?: true;
}

/** One entry of a component's `hosts`. */
export interface ListedHost {
    readonly key: string;
    /** Absent if the address is not known. */
    readonly host?: string;
    /**
     * The host has its own resource options or `onUnreachable`, so the component's settings do not determine its
     * removal.
     */
    readonly hasOverrides?: true;
}

/**
 * Context from the current program that a node's own inputs do not show, such as the other declared nodes. The SDK
 * sends it as the property `intent`; `check` consumes it, and it is never stored.
 */
export interface NodeIntent extends Partial<ComponentIntent> {
    /** The components and standalone nodes that the program declares: `DeclaredGroup[]` as JSON. */
    readonly manifest?: string;
    /** Which cluster each entry of `manifest` belongs to: `ClusterLinks[]` as JSON, in the same order. */
    readonly links?: string;
    readonly phase?: "preview" | "update";
    /** The resource option, which overrides the result of `diff`. */
    readonly deleteBeforeReplace?: boolean;
    /** Node inputs returned by the component's `machine` callback, in which the user creates the node's VM. */
    readonly machine?: Bag;
    /** `hooks` or `maintenance` contains a secret. Pulumi does not show a dynamic provider which values are secret. */
    readonly hasSecretCommands?: boolean;
}

/** The part of `NodeIntent` that a component, such as a worker pool, sends with each of its nodes. */
export interface ComponentIntent {
    /** `ListedHost[]` as JSON: one string keeps the requests of a large pool small. */
    readonly hosts: string;
    /** The component's own removal settings, without per-host overrides. */
    readonly settings: Bag;
    /**
     * The `cluster.minControllers` that the user set. With `onDestroy: "reset"`, the nodes' own inputs hold 1 instead,
     * so that `pulumi destroy` works.
     */
    readonly minControllers?: number;
    /** True if all new controllers join before the first old one leaves. */
    readonly joinsFirst?: boolean;
    /** How many nodes must remain when Pulumi deletes nodes to replace their VMs. */
    readonly cascadeLimit?: CascadeLimit;
    /** The stack's one-time permission to create a new cluster. */
    readonly ticket?: BootstrapTicket;
    /** Sent only with the first node of a control plane, as a secret, and not in a preview. */
    readonly dependents?: readonly DeclaredDependent[];
}

/** A node that Pulumi processes only after the first controller of the control plane that it depends on. */
export interface DeclaredDependent {
    readonly kind: NodeKind;
    readonly owner: string;
    /** Some of its inputs, unchecked. Absent if they did not resolve in time. */
    readonly inputs?: Bag | undefined;
}

/** A node that the program no longer has, identified by its state or by what the cluster records about it. */
export interface DepartingNode extends KnownNode {
    readonly owner: string;
    readonly host: string;
    readonly nodeName: string;
    readonly lifecycle?: Lifecycle | undefined;
}

export function parseLifecycle(value: unknown): Lifecycle {
    const { component, protect, retainOnDelete, resetsOnDestroy } = bagOf(value);
    return {
        ...(typeof component === "string" && { component }),
        ...(protect === true && { protect }),
        ...(retainOnDelete === true && { retainOnDelete }),
        ...(resetsOnDestroy === true && { resetsOnDestroy }),
    };
}

/**
 * The node's key in the component's `hosts`, or undefined if the node is not provably its child. If the node has no
 * recorded component, only its resource name is available, and that is ambiguous: `worker-gpu-a` could belong to
 * `worker` or to `worker-gpu`. A key with a hyphen is then accepted only if it is the node's address or Node name.
 */
export function findKeyInComponent(
    component: string,
    { owner, host, nodeName, lifecycle }: Pick<DepartingNode, "nodeName" | "owner" | "host" | "lifecycle">,
): string | undefined {
    if (!owner.startsWith(component)) return undefined;
    const key = owner.slice(component.length);
    if (lifecycle?.component !== undefined) return lifecycle.component === component ? key : undefined;
    return !key.includes("-") || haveCommonAddress([key], [host]) || key.split(".")[0] === nodeName ? key : undefined;
}

export const REMOVE_UNREACHABLE_ENV = "PULUMI_MKE_REMOVE_UNREACHABLE";

/** The command that permits removing exactly these hosts, for one run. */
export function removeUnreachableCommand(hosts: readonly string[]): string {
    return `${REMOVE_UNREACHABLE_ENV}=${shellQuoteIfNeeded([...new Set(hosts)].join(","))} pulumi up`;
}
