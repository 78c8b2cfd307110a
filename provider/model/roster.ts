/**
 * Matches an existing node against the nodes that the program declares, to tell whether it is kept, moved, replaced or
 * dropped. Callers decide how far to trust the result: resetting a host needs more evidence than exempting it from a
 * check.
 */
import { normalAddress, shareAddress } from "./addresses";
import type { NodeKind } from "./inputs";
import type { DeclaredNode } from "./manifest";
import { nodeKey } from "./owner";

/** An existing node, as recorded in the state or the cluster. `owner` identifies its Pulumi resource. */
export interface Existing {
    readonly owner: string;
    readonly host?: string | undefined;
    readonly peerAddress?: string | undefined;
    /** False if `host` is the node's cluster-internal address, which may differ from its address in the program. */
    readonly isProgramHost?: boolean;
}

/**
 * - `kept`: its resource lists its address.
 * - `moved`: only other resources list its address, for example after a rename without an alias.
 * - `replaced`: its resource lists another address.
 * - `dropped`: neither its resource nor its address is declared.
 * - `unknown`: no program was seen, or its resource's address cannot be compared.
 */
export type NodeDisposition = "kept" | "moved" | "replaced" | "dropped" | "unknown";

export interface NodeMatch<N> {
    readonly disposition: NodeDisposition;
    /** The declared resource that owns the node, even if an alias has renamed it. */
    readonly resource: N | undefined;
    /** The other resources that list its address. */
    readonly listedBy: readonly N[];
}

type Listed = Pick<DeclaredNode, "kind" | "owner" | "formerOwner" | "host">;

/** An index of declared nodes. */
export class DeclaredNodeIndex<N extends Listed = DeclaredNode> {
    private readonly byKey = new Map<string, N>();
    private readonly byAddress = new Map<string, N[]>();

    constructor(nodes: readonly N[]) {
        for (const node of nodes) {
            this.byKey.set(nodeKey(node.kind, node.owner), node);
            if (node.host === undefined) continue;
            const address = normalAddress(node.host);
            this.byAddress.set(address, [...(this.byAddress.get(address) ?? []), node]);
        }
        for (const node of nodes)
            if (node.formerOwner !== undefined) this.byKey.set(nodeKey(node.kind, node.formerOwner), node);
    }

    place(kind: NodeKind, { owner, host, peerAddress, isProgramHost = true }: Existing): NodeMatch<N> {
        const resource = this.byKey.get(nodeKey(kind, owner));
        const addresses = [host ?? [], peerAddress ?? []].flat();
        const listing = new Set(addresses.flatMap((address) => this.byAddress.get(normalAddress(address)) ?? []));
        const listedBy = [...listing].filter((one) => one !== resource);
        const placed = (disposition: NodeDisposition): NodeMatch<N> => ({ disposition, resource, listedBy });
        if (resource?.host !== undefined && shareAddress([resource.host], addresses)) return placed("kept");
        if (listedBy.length > 0) return placed("moved");
        if (resource === undefined) return placed(this.byKey.size > 0 ? "dropped" : "unknown");
        return placed(isProgramHost && host !== undefined && resource.host !== undefined ? "replaced" : "unknown");
    }
}

/** Adds the node kind and the owner ID to each entry of a component's host list. */
export function nodesOf<H extends { readonly key: string }>(
    kind: NodeKind,
    { prefix, hosts }: { readonly prefix: string; readonly hosts: readonly H[] },
): (H & { readonly kind: NodeKind; readonly owner: string })[] {
    return hosts.map((listed) => ({ ...listed, kind, owner: prefix + listed.key }));
}
