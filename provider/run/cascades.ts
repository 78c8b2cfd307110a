import { type Bag, bagOf } from "../model/bag";
import { type Cascade, type CascadeLimit, STORED_LIMIT } from "../model/cascade";
import type { NodeOutputs } from "../state/outputs";

type Stored = Pick<NodeOutputs, "token">;

/**
 * Tracks cascading deletes. If a resource is replaced with `deleteBeforeReplace` (a VM, for example), Pulumi first
 * deletes the nodes that depend on it. Nodes are identified by their unique output `token`.
 */
export class Cascades {
    private readonly byToken = new Map<string, { readonly node: NodeOutputs; readonly limit: unknown }>();
    private isFinal = false;

    add(outputs: Bag, storedInputs: Bag): void {
        const node = outputs as unknown as NodeOutputs;
        this.byToken.set(node.token, { node, limit: storedInputs[STORED_LIMIT] });
    }

    has({ token }: Stored): boolean {
        return this.byToken.has(token);
    }

    /**
     * Call on a delete that is not part of a replacement. Pulumi runs such deletes after all replacements, so any
     * cascading delete that remains comes from `destroy --target-dependents`. The limit on how many nodes a cascade may
     * remove does not apply to a destroy.
     */
    noteOrdinaryDelete(): void {
        this.isFinal = true;
    }

    /**
     * Returns the limit on this node's cascading delete and all nodes in the cascade, or undefined if no limit applies.
     */
    of({ token }: Stored): Cascade | undefined {
        const limit = this.byToken.get(token)?.limit;
        if (this.isFinal || typeof bagOf(limit)["minimum"] !== "number") return undefined;
        return { ...(limit as CascadeLimit), leaving: [...this.byToken.values()].map(({ node }) => node) };
    }
}
