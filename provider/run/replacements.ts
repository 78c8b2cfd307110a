import { shareAddress } from "../model/addresses";
import { kindOf, type NodeInputs } from "../model/inputs";
import type { NodeOutputs } from "../state/outputs";

/** A node that the engine deletes after creating its successor, or has deleted already. */
export interface Replacement {
    readonly old: NodeOutputs;
    /** Of the successor. */
    readonly owner: string;
    readonly host: string;
    readonly deletesFirst: boolean;
}

type Successor = Pick<NodeInputs, "role" | "owner">;

/** The stored nodes that this run replaces. */
export class Replacements {
    /** By the token of the old node. */
    private readonly byToken = new Map<string, Replacement & { isConfirmed: boolean }>();

    planned(replacement: Replacement): void {
        this.byToken.set(replacement.old.token, { ...replacement, isConfirmed: false });
    }

    /** The engine checks a resource a second time once it has accepted its replacement, which `protect` prevents. */
    confirm(successor: Successor): void {
        for (const one of this.byToken.values()) one.isConfirmed ||= isReplacedBy(one, successor);
    }

    confirmed(): Replacement[] {
        return [...this.byToken.values()].filter(({ isConfirmed }) => isConfirmed);
    }

    /** Replacements of nodes of the same kind in that cluster, for a resource that is being created. */
    beside(node: Successor, clusterId: string): Replacement[] {
        return [...this.byToken.values()]
            .filter(({ old }) => old.clusterId === clusterId && kindOf(old.role) === kindOf(node.role))
            .filter((one) => one.isConfirmed || isReplacedBy(one, node));
    }

    isSuccessor(node: Successor & Pick<NodeInputs, "host">): boolean {
        return [...this.byToken.values()].some(
            (one) => isReplacedBy(one, node) && shareAddress([one.host], [node.host]),
        );
    }
}

function isReplacedBy({ old, owner }: Replacement, successor: Successor): boolean {
    return owner === successor.owner && kindOf(old.role) === kindOf(successor.role);
}
