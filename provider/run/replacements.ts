import { haveCommonAddress } from "../model/addresses";
import { nodeKindOf, type NodeInputs } from "../model/inputs";
import type { NodeOutputs } from "../state/outputs";

/** A node that is being replaced, and its successor: the new node of the same resource. */
export interface Replacement {
    readonly old: NodeOutputs;
    /** `owner` (the resource identity) and `host` both describe the successor. */
    readonly owner: string;
    readonly host: string;
    readonly deletesFirst: boolean;
}

type Successor = Pick<NodeInputs, "role" | "owner">;

/** The stored nodes that this run replaces. */
export class Replacements {
    /** By the old node's unique output `token`. */
    private readonly byToken = new Map<string, Replacement & { isConfirmed: boolean }>();

    recordPlanned(replacement: Replacement): void {
        this.byToken.set(replacement.old.token, { ...replacement, isConfirmed: false });
    }

    /**
     * Call on every `check`. Pulumi checks a resource again after `diff` only if it goes ahead with the replacement,
     * which it does not for a resource with `protect`.
     */
    confirm(successor: Successor): void {
        for (const replacement of this.byToken.values())
            replacement.isConfirmed ||= isReplacedBy(replacement, successor);
    }

    listConfirmed(): Replacement[] {
        return [...this.byToken.values()].filter(({ isConfirmed }) => isConfirmed);
    }

    /**
     * The node's own replacement, and the confirmed replacements of the same kind (controller or worker) in the
     * cluster.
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
