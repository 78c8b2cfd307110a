/**
 * Matches an existing node against the nodes that the program declares, to tell whether it is kept, moved, replaced or
 * dropped. Each caller decides what further evidence it needs. For example, it needs more to erase a host than to skip
 * a check for it.
 */
import { normalizeAddress, haveCommonAddress } from "../addresses";
import type { NodeKind } from "../inputs";
import type { DeclaredNode } from "./manifest";
import { nodeKey } from "./owner";

/** An existing node, as recorded in the state or the cluster. `owner` identifies its Pulumi resource. */
export interface ExistingNode {
    readonly owner: string;
    readonly host?: string | undefined;
    readonly peerAddress?: string | undefined;
    readonly token?: string | undefined;
    readonly memberId?: string | undefined;
    /** False if `host` is the node's cluster-internal address, which may differ from its address in the program. */
    readonly isHostFromProgram?: boolean;
}

/**
 * What the current program does with an existing node:
 * - `kept`: its resource lists its address, or keeps the node under a new address.
 * - `moved`: only other resources list its address, for example after a rename without an alias.
 * - `replaced`: its resource lists another address.
 * - `dropped`: neither its resource nor its address is declared.
 * - `unknown`: the provider knows of no declared nodes, or its resource's address cannot be compared.
 */
export type NodeDisposition = "kept" | "moved" | "replaced" | "dropped" | "unknown";

export interface NodeMatch<N> {
    readonly disposition: NodeDisposition;
    /** The declared resource that owns the node, even if an alias has renamed it. */
    readonly resource: N | undefined;
    /** The other resources that list its address. */
    readonly otherResources: readonly N[];
}

type IndexedNode = Pick<DeclaredNode, "kind" | "owner" | "formerOwner" | "host" | "keptNode">;

/** An index of declared nodes. */
export class DeclaredNodeIndex<N extends IndexedNode = DeclaredNode> {
    private readonly byKey = new Map<string, N>();
    private readonly byAddress = new Map<string, N[]>();

    constructor(nodes: readonly N[]) {
        for (const node of nodes) {
            this.byKey.set(nodeKey(node.kind, node.owner), node);
            if (node.host !== undefined) this.byAddress.getOrInsert(normalizeAddress(node.host), []).push(node);
        }
        for (const node of nodes)
            if (node.formerOwner !== undefined) this.byKey.set(nodeKey(node.kind, node.formerOwner), node);
    }

    /** True if the node's own resource ("kept") or another one ("moved") lists its host. */
    listsHostOf(kind: NodeKind, node: ExistingNode): boolean {
        return ["kept", "moved"].includes(this.match(kind, node).disposition);
    }

    match(kind: NodeKind, node: ExistingNode): NodeMatch<N> {
        const { owner, host, peerAddress, isHostFromProgram = true } = node;
        const resource = this.byKey.get(nodeKey(kind, owner));
        const addresses = [host, peerAddress].filter((address) => address !== undefined);
        const otherResources: N[] = [];
        for (const address of addresses)
            for (const candidate of this.byAddress.get(normalizeAddress(address)) ?? [])
                if (candidate !== resource && !otherResources.includes(candidate)) otherResources.push(candidate);
        const toMatch = (disposition: NodeDisposition): NodeMatch<N> => ({ disposition, resource, otherResources });
        if (resource?.host !== undefined && haveCommonAddress([resource.host], addresses)) return toMatch("kept");
        const isKept = (id: "token" | "memberId"): boolean =>
            node[id] !== undefined && node[id] === resource?.keptNode?.[id];
        if (isKept("token") || isKept("memberId")) return toMatch("kept");
        if (otherResources.length > 0) return toMatch("moved");
        if (resource === undefined) return toMatch(this.byKey.size > 0 ? "dropped" : "unknown");
        const areAddressesComparable = isHostFromProgram && host !== undefined && resource.host !== undefined;
        return toMatch(areAddressesComparable ? "replaced" : "unknown");
    }
}

/** Adds the node kind and the owner ID to each entry of a component's host list. */
export function hostsToNodes<H extends { readonly key: string }>(
    kind: NodeKind,
    { prefix, hosts }: { readonly prefix: string; readonly hosts: readonly H[] },
): (H & { readonly kind: NodeKind; readonly owner: string })[] {
    return hosts.map((entry) => ({ ...entry, kind, owner: prefix + entry.key }));
}
