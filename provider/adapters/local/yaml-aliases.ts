import { type Document, isAlias, isMap, isNode, isScalar, isSeq, type Node, type YAMLMap, YAMLParseError } from "yaml";

/** Limits on a file with its aliases expanded. A few lines of nested aliases can stand for billions of values. */
const MAX_VALUES = 2_000_000;
const MAX_DEPTH = 200;
/** A long string counts as several values. */
const CHARACTERS_PER_VALUE = 100;

interface Extent {
    readonly values: number;
    readonly depth: number;
}

/**
 * Replaces each alias with the node it refers to, and rejects duplicate keys, in one pass. The `yaml` library takes
 * quadratic time for both, and reports a bad alias without its position. `MAX_VALUES` applies to the whole file, so
 * `before` is the number of values in its earlier documents, and the result is the new total.
 */
export function inlineAliases(document: Document, before: number): number {
    const anchors = new Map<string, Node>();
    const extents = new Map<Node, Extent>();

    function inline(given: unknown): Extent & { readonly node: unknown } {
        if (!isNode(given)) return { node: given, values: 1, depth: 0 };
        if (isAlias(given)) {
            const node = anchors.get(given.source);
            const extent = node && extents.get(node);
            return { node, ...(extent ?? fail(given, "This alias (*) has no anchor (&) before it")) };
        }
        if (given.anchor !== undefined) anchors.set(given.anchor, given);
        const extent = inlineChildren(given);
        if (given.anchor !== undefined) extents.set(given, extent);
        return { node: given, ...extent };
    }

    function inlineChildren(node: Node): Extent {
        const extent = { values: 1, depth: 0 };
        const add = (given: unknown): unknown => {
            const child = inline(given);
            extent.values += child.values;
            extent.depth = Math.max(extent.depth, child.depth + 1);
            if (before + extent.values > MAX_VALUES)
                fail(given, `Aliases expand beyond the limit of ${MAX_VALUES} values`);
            if (extent.depth > MAX_DEPTH) fail(given, `Aliases are nested beyond the limit of ${MAX_DEPTH} levels`);
            return child.node;
        };
        if (isScalar(node)) extent.values += Math.floor((node.source?.length ?? 0) / CHARACTERS_PER_VALUE);
        if (isSeq(node)) node.items = node.items.map(add);
        if (isMap(node)) {
            rejectDuplicateKeys(node);
            for (const pair of node.items) {
                [pair.key, pair.value] = [add(pair.key), add(pair.value)];
                const isBadMerge = isMergeKey(pair.key) && !mergeSources(pair.value).every(isMap);
                if (isBadMerge) fail(pair.key, "A merge (<<) requires a map or a list of maps");
            }
        }
        return extent;
    }

    return before + inline(document.contents).values;
}

export function isMergeKey(key: unknown): boolean {
    return isScalar(key) && typeof key.value === "symbol";
}

export function mergeSources(value: unknown): readonly unknown[] {
    return isSeq(value) ? value.items : [value];
}

function rejectDuplicateKeys({ items }: YAMLMap): void {
    const seen = new Set<unknown>();
    for (const { key } of items) {
        if (!isScalar(key)) continue;
        if (seen.has(key.value)) fail(key, "Map keys must be unique");
        seen.add(key.value);
    }
}

function fail(node: unknown, message: string): never {
    const offset = (isNode(node) ? node.range?.[0] : undefined) ?? 0;
    throw new YAMLParseError([offset, offset], "BAD_ALIAS", message);
}
