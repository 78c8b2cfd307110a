import { type Bag, containsUnknown } from "./bag";
import type { NodeKind } from "./inputs";

/**
 * A component or a standalone node, as the program declares it. Pulumi shows a provider one resource at a time, and
 * does not call it to preview deletes. To reveal the rest of the program, the SDK passes some nodes a "manifest"
 * (unrelated to Kubernetes manifests): the list of all groups declared together with them.
 */
export interface DeclaredGroup {
    /** A node's owner ID (see owner.ts) is this prefix followed by its key. A standalone node has the key "". */
    readonly prefix: string;
    readonly kind: NodeKind;
    readonly hosts: readonly DeclaredHost[];
    readonly isComponent?: true;
    /** The group is a control plane whose `cluster` input lists no controllers besides its own hosts. */
    readonly isWholeCluster?: true;
}

export interface DeclaredHost {
    readonly key: string;
    /** Only if the program gives the address as a plain string. */
    readonly host?: string | undefined;
    /** It has the option `replaceWith`, so the engine may delete it without a `check` or a `diff`. */
    readonly isReplacedWith?: true;
}

/**
 * The input that stores the manifest for the next preview. Pulumi does not display inputs that start with `__`, and
 * `diff` ignores this one.
 */
export const MANIFEST_INPUT = "__manifest";

/** Returns an empty list if the value is unknown or malformed. */
export function parseManifest(text: unknown): DeclaredGroup[] {
    const groups = parseJsonList(text);
    return groups.every(isGroup) ? groups : [];
}

/**
 * The strings that identify a group's cluster: controller addresses, and the `prefix` of its control plane. They are
 * needed for nodes that Pulumi skips, for example under `--target`, because the provider never sees their inputs. Sent
 * with the manifest, one list per group, and never stored.
 */
export type ClusterLinks = readonly string[];

/**
 * Returns one entry per group. An entry is undefined if the group's `cluster` input is a Pulumi output that the SDK
 * cannot trace to a control plane.
 */
export function parseClusterLinks(text: unknown): (ClusterLinks | undefined)[] {
    return parseJsonList(text).map((links) => (Array.isArray(links) ? links.map(String) : undefined));
}

function parseJsonList(text: unknown): unknown[] {
    if (typeof text !== "string" || containsUnknown(text)) return [];
    try {
        const list: unknown = JSON.parse(text);
        return Array.isArray(list) ? list : [];
    } catch {
        return [];
    }
}

function isGroup(group: unknown): group is DeclaredGroup {
    const { prefix, hosts } = Object(group) as Bag;
    return typeof prefix === "string" && Array.isArray(hosts);
}

export function ownersOf({ prefix, hosts }: DeclaredGroup): string[] {
    return hosts.map(({ key }) => prefix + key);
}

/** A node of the current program, and what this run has learnt about it. */
export interface DeclaredNode {
    readonly owner: string;
    /** Its owner in the state, if an alias renames it. */
    readonly formerOwner?: string | undefined;
    readonly kind: NodeKind;
    readonly component?: string | undefined;
    readonly host?: string | undefined;
    /** The ID of the machine at `host`. */
    readonly machineId?: string | undefined;
    readonly clusterId?: string | undefined;
    readonly links?: ClusterLinks | undefined;
    /** `hasKubelet` and `startupTaints` are known only after Pulumi has called `check` for the node. */
    readonly hasKubelet?: boolean;
    readonly startupTaints?: readonly string[];
    /** True if this node replaces the resource's previous node in this run. */
    readonly isReplacement?: boolean;
    /**
     * "declared": Pulumi has not called `check` for the node, because it is untargeted or skipped. "pending": `check`
     * was called, but the node has not joined.
     */
    readonly progress: "declared" | "pending" | "joined";
}

/** A node operation of this run that has failed. */
export type FailedOperation = Pick<DeclaredNode, "owner" | "clusterId" | "links">;

/** What a run knows about the nodes that it removes. */
export interface Departures {
    /** Names of the Nodes that another operation of this run is removing, rebuilding or starting. */
    readonly inFlightNodeNames: readonly string[];
    /** Empty if the provider has not seen the program. */
    readonly declaredNodes: readonly DeclaredNode[];
    /** Hosts in `PULUMI_MKE_REMOVE_UNREACHABLE`. */
    readonly removeUnreachableHosts: readonly string[];
}
