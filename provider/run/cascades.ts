import { type RawObject, objectOrEmpty } from "../model/raw-object";
import { type Cascade, type CascadeLimit, CASCADE_LIMIT_INPUT, leavesAlone } from "../model/program/cascade";
import type { NodeOutputs } from "../state/outputs";

/** The output `token` is the unique ID of a node resource. */
type StoredNode = Pick<NodeOutputs, "token">;

/**
 * Before Pulumi replaces a VM with `deleteBeforeReplace`, it deletes the node that depends on the VM. Such deletes are
 * called a "cascade". For example, a new VM image could make Pulumi delete c1, c2 and c3 before it creates any new VM.
 *
 * This class tracks the nodes in a cascade, so that `delete` can enforce the `CascadeLimit`: the minimum number of
 * nodes that must remain.
 */
export class CascadingDeletes {
    private readonly byToken = new Map<string, { readonly node: NodeOutputs; readonly inputs: RawObject }>();
    private hasSeenOrdinaryDelete = false;

    /**
     * Records that a cascade will delete this node. Pulumi reveals a cascade by calling `diff` with unknown inputs and
     * without a preceding `check`. The new inputs are not available yet, so the limit comes from the stored inputs.
     */
    add(node: NodeOutputs, storedInputs: RawObject): void {
        this.byToken.set(node.token, { node, inputs: storedInputs });
    }

    has({ token }: StoredNode): boolean {
        return this.byToken.has(token);
    }

    /**
     * Call on a delete that is not part of a replacement. Lifts the limit for the rest of the run.
     *
     * `pulumi destroy --target-dependents` can look like a cascade, although the user wants those nodes removed. The
     * order of the deletes tells the two cases apart. Pulumi starts ordinary deletes only after all replacements have
     * finished, so no later delete can be caused by a VM replacement.
     */
    noteOrdinaryDelete(): void {
        this.hasSeenOrdinaryDelete = true;
    }

    /**
     * Returns the limit on this node's cascading delete and all nodes in the cascade, or undefined if no limit applies.
     */
    findCascade({ token }: StoredNode): Cascade | undefined {
        const limit = this.byToken.get(token)?.inputs[CASCADE_LIMIT_INPUT];
        if (this.hasSeenOrdinaryDelete || typeof objectOrEmpty(limit)["minimum"] !== "number") return undefined;
        return { ...(limit as CascadeLimit), departingNodes: this.nodes() };
    }

    nodes(): NodeOutputs[] {
        return [...this.byToken.values()].map(({ node }) => node);
    }

    /** True if no limit is stored for this controller, so that the default applies. */
    leavesAlone(node: NodeOutputs): boolean {
        return !this.hasSeenOrdinaryDelete && leavesAlone(this.byToken.get(node.token)?.inputs ?? { ...node });
    }
}
