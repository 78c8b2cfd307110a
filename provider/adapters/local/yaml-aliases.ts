import { type Document, isAlias, isMap, isNode, isScalar, isSeq, type Node, type YAMLMap, YAMLParseError } from "yaml";

/** Limits on a file with its aliases expanded. A few lines of nested aliases can stand for billions of values. */
const MAX_VALUES = 2_000_000;
const MAX_DEPTH = 200;
/** A long string counts as several values. */
const CHARACTERS_PER_VALUE = 100;

interface ExpandedSize {
    readonly values: number;
    readonly depth: number;
}

/**
 * Replaces each alias with the node it refers to, and by default rejects duplicate keys, in one pass. The `yaml` library takes
 * quadratic time for both, and reports a bad alias without its position. `MAX_VALUES` applies to the whole file, so
 * `priorValueCount` is the number of values in its earlier documents, and the result is the new total.
 */
export function inlineAliases(document: Document, priorValueCount: number, allowsDuplicateKeys = false): number {
    const anchors = new Map<string, Node>();
    // An anchored node is measured once. Each alias to it then adds that size, without visiting the node again.
    const sizeByNode = new Map<Node, ExpandedSize>();

    /** Returns the node that takes the item's place: the anchored node for an alias, otherwise the item itself. */
    function inline(item: unknown): ExpandedSize & { readonly node: unknown } {
        if (!isNode(item)) return { node: item, values: 1, depth: 0 };
        if (isAlias(item)) {
            const node = anchors.get(item.source);
            const size = node && sizeByNode.get(node);
            if (size === undefined) throwParseError(item, "This alias (*) has no anchor (&) before it");
            return { node, ...size };
        }
        if (item.anchor !== undefined) anchors.set(item.anchor, item);
        const size = inlineChildren(item);
        if (item.anchor !== undefined) sizeByNode.set(item, size);
        return { node: item, ...size };
    }

    /** Replaces the aliases below `node` in place. The returned size includes `node` itself. */
    function inlineChildren(node: Node): ExpandedSize {
        const size = { values: 1, depth: 0 };
        const inlineChild = (item: unknown): unknown => {
            const child = inline(item);
            size.values += child.values;
            size.depth = Math.max(size.depth, child.depth + 1);
            if (priorValueCount + size.values > MAX_VALUES)
                throwParseError(item, `Aliases expand beyond the limit of ${MAX_VALUES} values`);
            if (size.depth > MAX_DEPTH)
                throwParseError(item, `Aliases are nested beyond the limit of ${MAX_DEPTH} levels`);
            return child.node;
        };
        if (isScalar(node)) size.values += Math.floor((node.source?.length ?? 0) / CHARACTERS_PER_VALUE);
        if (isSeq(node)) node.items = node.items.map(inlineChild);
        if (isMap(node)) {
            if (!allowsDuplicateKeys) rejectDuplicateKeys(node);
            for (const pair of node.items) {
                [pair.key, pair.value] = [inlineChild(pair.key), inlineChild(pair.value)];
                const isBadMerge = isMergeKey(pair.key) && !mergeSources(pair.value).every(isMap);
                if (isBadMerge) throwParseError(pair.key, "A merge (<<) requires a map or a list of maps");
            }
        }
        return size;
    }

    return priorValueCount + inline(document.contents).values;
}

/** The `yaml` library represents the merge key `<<` as a symbol. */
export function isMergeKey(key: unknown): boolean {
    return isScalar(key) && typeof key.value === "symbol";
}

/** The nodes that a merge key merges: one for `<<: *a`, two for `<<: [*a, *b]`. */
export function mergeSources(value: unknown): readonly unknown[] {
    return isSeq(value) ? value.items : [value];
}

function rejectDuplicateKeys({ items }: YAMLMap): void {
    const seenKeys = new Set<unknown>();
    for (const { key } of items) {
        if (!isScalar(key)) continue;
        if (seenKeys.has(key.value)) throwParseError(key, "Map keys must be unique");
        seenKeys.add(key.value);
    }
}

function throwParseError(node: unknown, message: string): never {
    const offset = (isNode(node) ? node.range?.[0] : undefined) ?? 0;
    throw new YAMLParseError([offset, offset], "BAD_ALIAS", message);
}
