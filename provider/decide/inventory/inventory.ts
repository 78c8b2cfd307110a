/**
 * Pulumi shows a provider one resource at a time. What a node is follows from three lists, which this folder joins:
 * the program (declared), the stack's state (stored), and the cluster (running).
 *
 * | Declared | Stored | Running                            | Standing    |
 * | -------- | ------ | ---------------------------------- | ----------- |
 * | Yes      | Any    | Any                                | `declared`  |
 * | No       | Yes    | Any                                | `departing` |
 * | No       | No     | A join of this stack, never stored | `abandoned` |
 *
 * Any other running node was released from the state, or is not this stack's. The inventory omits it.
 */
import type { DeclaredNodeIndex, ExistingNode } from "../../model/program/declared-node-index";
import { type DeclaredGroup, type DeclaredNode, ownersOf } from "../../model/program/manifest";
import { type Batch, listBatches } from "./batches";
import type { StoredNode } from "./stored-nodes";
import type { UnstoredJoin } from "./unstored-joins";

/** `undecided`: the part of the program that would declare the node, or its address, is not known yet. */
export type Standing = "declared" | "departing" | "abandoned" | "undecided";

/** What this run has seen of the program so far. */
export interface Declared {
    readonly nodes: readonly DeclaredNode[];
    readonly index: DeclaredNodeIndex;
    readonly groups: readonly DeclaredGroup[];
    readonly batchCount: number;
    /** Pulumi has begun its final deletes, so the program has ended. */
    readonly isComplete: boolean;
    /** The program has thrown, perhaps before it declared all of its nodes. */
    readonly hasFailed: boolean;
}

export interface Inventory {
    /** The stored node's batch has arrived, without its resource. An alias may still rename that resource. */
    readonly isUnlisted: (node: StoredNode) => boolean;
    readonly standingOfStored: (node: StoredNode) => Exclude<Standing, "abandoned">;
    readonly standingOfJoin: (
        join: Pick<UnstoredJoin, "kind" | "owner" | "pendingCreate" | "record"> & ExistingNode,
    ) => Exclude<Standing, "departing">;
}

export function takeInventory(declared: Declared, stored: readonly StoredNode[]): Inventory {
    const listedOwners = new Set(declared.groups.flatMap(ownersOf));
    const storedBatches = listBatches(stored);
    /** `expectedCount` is the number of batches that must have arrived if no stored manifest lists the owner. */
    const hasBatchArrived = (owner: string, batches: readonly Batch[], expectedCount: number): boolean => {
        const batch = batches.find((owners) => owners.has(owner));
        if (batch === undefined) return declared.batchCount >= expectedCount;
        return declared.batchCount >= batches.length || batch.values().some((other) => listedOwners.has(other));
    };
    // Until its `check`, a new resource whose address is unknown may be a stored one that an alias renames.
    const storedOwners = new Set(stored.map(({ owner }) => owner));
    const possibleAliases = declared.nodes.filter(
        ({ owner, host, progress }) => progress === "declared" && host === undefined && !storedOwners.has(owner),
    );
    const isUnlisted = ({ owner }: StoredNode): boolean => {
        if (listedOwners.has(owner)) return false;
        // The first releases stored no manifest.
        const isInComponent = declared.groups.some(
            ({ isComponent, prefix }) => isComponent && owner.startsWith(prefix),
        );
        return hasBatchArrived(owner, storedBatches, storedBatches.length > 0 || isInComponent ? 1 : Infinity);
    };
    return {
        isUnlisted,
        standingOfStored(node) {
            if (declared.index.listsHostOf(node.kind, node)) return "declared";
            if (node.resource?.isPendingDelete === true) return "departing";
            if (declared.index.match(node.kind, node).resource !== undefined) return "declared";
            const isDropped = isUnlisted(node) && !possibleAliases.some(({ kind }) => kind === node.kind);
            return isDropped || declared.isComplete ? "departing" : "undecided";
        },
        standingOfJoin(join) {
            if (declared.index.listsHostOf(join.kind, join)) return "declared";
            const match = declared.index.match(join.kind, join);
            if (match.resource !== undefined) return match.disposition === "replaced" ? "abandoned" : "undecided";
            const batches = listBatches([...stored, ...[join.pendingCreate ?? []].flat()]);
            const isDropped = hasBatchArrived(join.owner, batches, join.record?.isLate === true ? 2 : 1);
            return isDropped || declared.isComplete ? "abandoned" : "undecided";
        },
    };
}
