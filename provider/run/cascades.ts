import { type Bag, bagOf } from "../model/bag";
import { type Cascade, type CascadeLimit, CASCADE_LIMIT_INPUT } from "../model/cascade";
import type { NodeOutputs } from "../state/outputs";

type StoredNode = Pick<NodeOutputs, "token">;

/**
 * Tracks cascading deletes. If a resource is replaced with `deleteBeforeReplace` (a VM, for example), Pulumi first
 * deletes the nodes that depend on it. Nodes are identified by their unique output `token`.
 */
export class CascadingDeletes {
    private readonly byToken = new Map<string, { readonly node: NodeOutputs; readonly limit: unknown }>();
    private hasSeenOrdinaryDelete = false;

    add(outputs: Bag, storedInputs: Bag): void {
        const node = outputs as unknown as NodeOutputs;
        this.byToken.set(node.token, { node, limit: storedInputs[CASCADE_LIMIT_INPUT] });
    }

    has({ token }: StoredNode): boolean {
        return this.byToken.has(token);
    }

    /**
     * Call on a delete that is not part of a replacement. Pulumi runs such deletes only after all replacements have
     * finished. Any later delete that looks like a cascade must therefore come from `destroy --target-dependents`, and
     * is exempt from the limit on how many nodes a cascade may remove.
     */
    noteOrdinaryDelete(): void {
        this.hasSeenOrdinaryDelete = true;
    }

    /**
     * Returns the limit on this node's cascading delete and all nodes in the cascade, or undefined if no limit applies.
     */
    findCascade({ token }: StoredNode): Cascade | undefined {
        const limit = this.byToken.get(token)?.limit;
        if (this.hasSeenOrdinaryDelete || typeof bagOf(limit)["minimum"] !== "number") return undefined;
        return { ...(limit as CascadeLimit), departingNodes: [...this.byToken.values()].map(({ node }) => node) };
    }
}
