/**
 * Pulumi shows a provider one resource's properties at a time, without the resource options or the rest of the program.
 * This provider needs more. For example, before the create of c4 removes the dead controller c1, it must know that the
 * program has dropped c1 and that c1 is not protected.
 *
 * This package's resource classes (the SDK) therefore add two hidden inputs to a node: `lifecycle` and `intent`. A
 * "component" is a control plane or worker pool, which creates one node resource for each entry of its `hosts`. An
 * "owner" is the string that identifies a node's resource by its stack, parent types and name.
 */
import { shellQuoteIfNeeded } from "../../basics/shell";
import { haveCommonAddress } from "../addresses";
import { omitUndefined } from "../../basics/omit-undefined";
import { type RawObject, isObject, objectOrEmpty, asString, asNumber } from "../raw-object";
import type { BootstrapTicket } from "../membership/bootstrap";
import type { CascadeLimit } from "./cascade";
import type { StoredKubeconfig } from "./kubernetes-providers";
import type { NodeKind } from "../inputs";
import type { KnownNode } from "../outputs";

/**
 * The hidden input `lifecycle`: a node's component and resource options. It is stored with the other inputs. It is
 * absent if none of its fields is set, and in state written by 0.2.0 or earlier.
 */
export interface Lifecycle {
    /**
     * Identifies the node's component by the prefix that the owners of all its nodes share. A node's owner is that
     * prefix followed by the node's key in `hosts`.
     */
    readonly component?: string;
    readonly protect?: true;
    readonly retainOnDelete?: true;
    /** The node's control plane has `onDestroy: "reset"`, which lets `pulumi destroy` remove the last controller. */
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
 * The hidden input `intent`: context from the current program, such as the other declared nodes. The provider's `check`
 * reads it with `parseIntent` and removes it from the inputs, so it is never stored. The SDK sends it as
 * `IntentInputs`.
 */
export interface NodeIntent extends Partial<ComponentIntent> {
    /** The components and standalone nodes that the program declares: `DeclaredGroup[]` as JSON. */
    readonly manifest?: string;
    /** Which cluster each entry of `manifest` belongs to: `ClusterLinks[]` as JSON, in the same order. */
    readonly links?: string;
    /** The program has thrown, so `manifest` may lack nodes that it would have declared. */
    readonly hasFailed?: boolean;
    readonly phase?: "preview" | "update";
    /** The resource option, which overrides the result of `diff`. */
    readonly deleteBeforeReplace?: boolean;
    /** Node inputs returned by the component's `machine` callback, in which the user creates the node's VM. Absent without one. */
    readonly machine?: RawObject;
    /** `hooks`, `maintenance` or `drain` contains a secret. Pulumi does not show a dynamic provider which values are secret. */
    readonly hasSecretCommands?: boolean;
    /** The kubeconfigs of the stack's Kubernetes providers without a `clusterIdentifier`. Only a program can decrypt them. */
    readonly unpinnedKubeconfigs?: readonly StoredKubeconfig[];
    /** The URNs of the node's dependencies that Pulumi is going to create or replace. Sent only in a preview. */
    readonly pendingDependencies?: readonly string[];
    /** The k0s versions that `hostsFromFile` has read from k0sctl or mkectl files. They start no upgrade. */
    readonly foreignVersions?: readonly string[];
}

/** The part of `NodeIntent` that a component, such as a worker pool, sends with each of its nodes. */
export interface ComponentIntent {
    /** `ListedHost[]` as JSON: one string keeps the requests of a large pool small. */
    readonly hosts: string;
    readonly hostCount: number;
    /** The component's own removal settings, without per-host overrides. */
    readonly settings: RawObject;
    /**
     * The `cluster.minControllers` that the user set. With `onDestroy: "reset"`, the nodes' own inputs hold 1 instead,
     * so that `pulumi destroy` works.
     */
    readonly minControllers?: number;
    /** True if all new controllers join before the first old one leaves. */
    readonly joinsFirst?: boolean;
    /**
     * Replacing VMs can make Pulumi delete the nodes that depend on them (a "cascade"). Says how many nodes must
     * remain.
     */
    readonly cascadeLimit?: CascadeLimit;
    /** The stack's one-time permission to create a new cluster. Has no `id` if Pulumi has skipped its resource. */
    readonly ticket?: Partial<BootstrapTicket>;
    /**
     * The nodes that depend on this control plane, so that a controller can check their hosts and copy files to them
     * early. Sent as a secret, and only with the control plane's first node. Not sent in a preview.
     */
    readonly dependents?: readonly DeclaredDependent[];
}

/** A node that depends on a control plane. Pulumi processes it only after that control plane's first controller. */
export interface DeclaredDependent {
    readonly kind: NodeKind;
    readonly owner: string;
    /** Some of the node's inputs, not yet validated. Absent if their Pulumi Outputs did not resolve in time. */
    readonly inputs?: RawObject | undefined;
}

/** A node that the program no longer has, identified by its state or by what the cluster records about it. */
export interface DepartingNode extends KnownNode {
    readonly owner: string;
    readonly host: string;
    readonly nodeName: string;
    readonly lifecycle?: Lifecycle | undefined;
    /** A dead voter without a resource. It may have no EtcdMember object either. */
    readonly isGhost?: true;
}

/**
 * Reads the hidden input `intent`, and drops each field of the wrong type. In a preview, Pulumi replaces an unknown
 * value with a placeholder string. The placeholder remains in a string field, and within an object or a list.
 */
export function parseIntent(value: unknown): NodeIntent {
    const raw: { readonly [Field in keyof NodeIntent]?: unknown } = objectOrEmpty(value);
    const ticket = asObject(raw.ticket);
    return omitUndefined({
        manifest: asString(raw.manifest),
        links: asString(raw.links),
        hasFailed: asBoolean(raw.hasFailed),
        phase: raw.phase === "preview" || raw.phase === "update" ? raw.phase : undefined,
        deleteBeforeReplace: asBoolean(raw.deleteBeforeReplace),
        machine: asObject(raw.machine),
        hasSecretCommands: asBoolean(raw.hasSecretCommands),
        pendingDependencies: Array.isArray(raw.pendingDependencies) ? raw.pendingDependencies.map(String) : undefined,
        foreignVersions: Array.isArray(raw.foreignVersions) ? raw.foreignVersions.map(String) : undefined,
        unpinnedKubeconfigs: Array.isArray(raw.unpinnedKubeconfigs)
            ? (raw.unpinnedKubeconfigs as StoredKubeconfig[])
            : undefined,
        hosts: asString(raw.hosts),
        hostCount: asNumber(raw.hostCount),
        settings: asObject(raw.settings),
        minControllers: asNumber(raw.minControllers),
        joinsFirst: asBoolean(raw.joinsFirst),
        cascadeLimit: asObject(raw.cascadeLimit) as CascadeLimit | undefined,
        ticket: ticket && omitUndefined({ id: asString(ticket["id"]), urn: asString(ticket["urn"]) }),
        dependents: Array.isArray(raw.dependents) ? (raw.dependents as DeclaredDependent[]) : undefined,
    } satisfies { [Field in keyof Required<NodeIntent>]: NodeIntent[Field] | undefined });
}

function asBoolean(value: unknown): boolean | undefined {
    return typeof value === "boolean" ? value : undefined;
}

function asObject(value: unknown): RawObject | undefined {
    return isObject(value) ? value : undefined;
}

export function parseLifecycle(value: unknown): Lifecycle {
    const { component, protect, retainOnDelete, resetsOnDestroy } = objectOrEmpty(value);
    return {
        ...(typeof component === "string" && { component }),
        ...(protect === true && { protect }),
        ...(retainOnDelete === true && { retainOnDelete }),
        ...(resetsOnDestroy === true && { resetsOnDestroy }),
    };
}

/**
 * Returns the node's key in the component's `hosts`, or undefined if the node is not known to belong to the component.
 * `component` is an owner prefix, as in `Lifecycle.component`.
 */
export function findKeyInComponent(
    component: string,
    { owner, host, nodeName, lifecycle }: Pick<DepartingNode, "nodeName" | "owner" | "host" | "lifecycle">,
): string | undefined {
    if (!owner.startsWith(component)) return undefined;
    const key = owner.slice(component.length);
    if (lifecycle?.component !== undefined) return lifecycle.component === component ? key : undefined;
    // Without a recorded component, only the resource name is available. A hyphen makes that ambiguous: `worker-gpu-a`
    // could be `gpu-a` of the pool `worker`, or `a` of the pool `worker-gpu`. So a key with a hyphen is accepted only
    // if the key is the node's address or Node name.
    if (!key.includes("-")) return key;
    const isAddressOrNodeName = haveCommonAddress([key], [host]) || key.split(".")[0] === nodeName;
    return isAddressOrNodeName ? key : undefined;
}

export const REMOVE_UNREACHABLE_ENV = "PULUMI_MKE_REMOVE_UNREACHABLE";

/** The command that permits removing exactly these hosts, for one run. */
export function removeUnreachableCommand(hosts: readonly string[]): string {
    return `${REMOVE_UNREACHABLE_ENV}=${shellQuoteIfNeeded([...new Set(hosts)].join(","))} pulumi up`;
}
