import { type Bag, bagOf } from "../model/bag";
import { type Cascade, type CascadeLimit, STORED_LIMIT } from "../model/cascade";
import type { NodeOutputs } from "../state/outputs";

type Stored = Pick<NodeOutputs, "token">;

/** The nodes that the engine deletes because something that they depend on is deleted first. */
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

    /** Ordinary deletes follow all replacements, so a cascade that is still open belongs to `destroy --target-dependents`. */
    noteOrdinaryDelete(): void {
        this.isFinal = true;
    }

    /** Undefined unless a limit applies to this node's delete. */
    of({ token }: Stored): Cascade | undefined {
        const limit = this.byToken.get(token)?.limit;
        if (this.isFinal || typeof bagOf(limit)["minimum"] !== "number") return undefined;
        return { ...(limit as CascadeLimit), leaving: [...this.byToken.values()].map(({ node }) => node) };
    }
}
