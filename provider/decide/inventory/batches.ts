/**
 * A program declares its nodes in batches: a new batch begins after each `await`, and has a manifest of its own. So a
 * node that no manifest lists is dropped only if its batch has arrived. The stored manifests tell what its batch was.
 */
import { ownersOf, parseManifest } from "../../model/program/manifest";
import type { StoredNode } from "./stored-nodes";

/** The owners of nodes that were declared together. */
export type Batch = ReadonlySet<string>;

/** Manifests that share a node are versions of one batch from different runs. */
export function listBatches(stored: readonly StoredNode[]): Batch[] {
    const nodes = stored.map((node) => ({ ...node, departing: listDropped(node, stored) }));
    const versions = new Map(nodes.map((node) => [[node.manifest, node.departing].join(), node]));
    let batches: Batch[] = [];
    for (const { manifest, departing } of versions.values()) {
        const owners = [...parseManifest(manifest).flatMap(ownersOf), ...departing];
        const earlier = batches.filter((batch) => owners.some((owner) => batch.has(owner)));
        const merged = new Set([...owners, ...earlier.flatMap((batch) => [...batch])]);
        if (merged.size > 0) batches = [...batches.filter((batch) => !earlier.includes(batch)), merged];
    }
    return batches;
}

/** The nodes that an earlier run has replaced or dropped, but not deleted. A replaced node's own notes are outdated. */
export function listUndeleted(stored: readonly StoredNode[]): StoredNode[] {
    const isReplaced = ({ resource }: StoredNode): boolean => resource?.isPendingDelete === true;
    const notes = stored
        .filter((node) => !isReplaced(node) && (node.departing ?? []).length > 0)
        .map((node) => ({ owners: new Set(listDropped(node, stored)), tokens: new Set(node.departingTokens) }));
    // A kept node may have an older spelling of its owner in its outputs, but not in its inputs.
    const isDropped = ({ resource, token = "" }: StoredNode): boolean =>
        notes.some(
            ({ owners, tokens }) =>
                owners.has(String(resource?.inputs["owner"])) && (tokens.size === 0 || tokens.has(token)),
        );
    return stored.filter((node) => isReplaced(node) || isDropped(node));
}

/** The nodes that the carrier's batch has dropped, without those that the same run went on to declare in another batch. */
function listDropped({ owner, departing = [] }: StoredNode, stored: readonly StoredNode[]): readonly string[] {
    if (departing.length === 0) return departing;
    const moved = stored
        .filter(({ apartFrom = [] }) => apartFrom.includes(owner))
        .flatMap(({ manifest }) => parseManifest(manifest).flatMap(ownersOf));
    return departing.filter((other) => !moved.includes(other));
}
