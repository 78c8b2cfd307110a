/**
 * Pulumi replaces a resource with separate `create` and `delete` calls, and does not tell the provider that they belong
 * together. The provider needs to know. For example, if c4 replaces c1, the cluster may briefly exceed
 * `cluster.maxControllers`. This file therefore tracks the replacements of the current Pulumi run.
 *
 * A replacement is "planned" once the provider's `diff` has asked for it, and "confirmed" once Pulumi goes ahead.
 */
import { haveCommonAddress } from "../model/addresses";
import { nodeKindOf, type NodeInputs } from "../model/inputs";
import type { NodeOutputs } from "../state/outputs";

/** A node that is being replaced, and its successor: the new node of the same resource. */
export interface Replacement {
    /** The old node's outputs from the Pulumi state. */
    readonly old: NodeOutputs;
    /** The URN-like ID of the successor's Pulumi resource. */
    readonly owner: string;
    /** The successor's address. */
    readonly host: string;
    /** The `deleteBeforeReplace` result of `diff`. */
    readonly deletesFirst: boolean;
}

type Successor = Pick<NodeInputs, "role" | "owner">;

export class Replacements {
    /** Keyed by the old node's `token` output, a unique ID that each `create` generates. */
    private readonly byToken = new Map<string, Replacement & { isConfirmed: boolean }>();

    recordPlanned(replacement: Replacement): void {
        this.byToken.set(replacement.old.token, { ...replacement, isConfirmed: false });
    }

    /**
     * Call on every `check`. Pulumi calls `check` again after `diff` only if the replacement goes ahead. For example, a
     * resource with `protect` gets no second `check`, so its replacement stays unconfirmed.
     */
    confirm(successor: Successor): void {
        for (const replacement of this.byToken.values())
            replacement.isConfirmed ||= isReplacedBy(replacement, successor);
    }

    listConfirmed(): Replacement[] {
        return [...this.byToken.values()].filter(({ isConfirmed }) => isConfirmed);
    }

    /**
     * Returns the cluster's confirmed replacements of nodes of the same kind (controller or worker) as `node`. Also
     * includes the replacement whose successor is `node`, even if that replacement is unconfirmed.
     */
    listConcurrent(node: Successor, clusterId: string): Replacement[] {
        return [...this.byToken.values()]
            .filter(({ old }) => old.clusterId === clusterId && nodeKindOf(old.role) === nodeKindOf(node.role))
            .filter((replacement) => replacement.isConfirmed || isReplacedBy(replacement, node));
    }

    isSuccessor(node: Successor & Pick<NodeInputs, "host">): boolean {
        return [...this.byToken.values()].some(
            (replacement) => isReplacedBy(replacement, node) && haveCommonAddress([replacement.host], [node.host]),
        );
    }
}

function isReplacedBy({ old, owner }: Replacement, successor: Successor): boolean {
    return owner === successor.owner && nodeKindOf(old.role) === nodeKindOf(successor.role);
}
