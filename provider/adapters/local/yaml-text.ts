import {
    isMap,
    isNode,
    isScalar,
    isSeq,
    LineCounter,
    type Document,
    type Pair,
    type YAMLMap,
    YAMLParseError,
} from "yaml";
import { parseYamlDocuments } from "../yaml-documents";
import { inlineAliases, isMergeKey, mergeSources } from "./yaml-aliases";

/** Counted from 1, as editors do. */
export interface TextPosition {
    readonly line: number;
    readonly column: number;
}

/** The keys and indexes that lead to a value. */
export type Path = readonly (string | number)[];

/** One document of a user's YAML file. */
export interface YamlDocument {
    readonly value: unknown;
    /** Like `value`, but every scalar except null keeps its source text: `0644` is "0644", `1.10` is "1.10". */
    readonly verbatim: unknown;
    /** The position of the value at this path, or of its nearest existing ancestor. */
    readonly textPositionOf: (path: Path) => TextPosition;
    /** Whether the value at this path is a scalar without quotes, whose type depends on the YAML version. */
    readonly isUnquoted: (path: Path) => boolean;
}

/** A YAML syntax error. The message never quotes the input, which may contain private keys. */
export class YamlSyntaxError extends Error {
    constructor(
        message: string,
        readonly position: TextPosition,
    ) {
        super(message);
    }
}

/** All documents of a text; throws a YamlSyntaxError. JSON is YAML too. Of duplicate keys, the last one counts. */
export function parseYamlText(text: string, { allowsDuplicateKeys = false } = {}): readonly YamlDocument[] {
    const lineCounter = new LineCounter();
    const positionAt = (offset: number): TextPosition => {
        const { line, col } = lineCounter.linePos(offset);
        return { line: Math.max(line, 1), column: Math.max(col, 1) };
    };
    let valueCount = 0;
    try {
        return parseYamlDocuments(text, { lineCounter, merge: true, uniqueKeys: false }).map((document) => {
            const [error] = document.errors;
            if (error !== undefined) throw error;
            valueCount = inlineAliases(document, valueCount, allowsDuplicateKeys);
            const value = toPlainValue(document);
            resetScalarsToSourceText(document.contents);
            return {
                value,
                verbatim: toPlainValue(document),
                textPositionOf: (path) => positionAt(locate(document, path).offset),
                isUnquoted: (path) => {
                    const { node } = locate(document, path);
                    return isScalar(node) && node.type === "PLAIN";
                },
            };
        });
    } catch (error) {
        if (!(error instanceof YAMLParseError)) throw error;
        throw new YamlSyntaxError(withoutQuotedInput(error.message), positionAt(error.pos[0]));
    }
}

function resetScalarsToSourceText(node: unknown): void {
    if (isSeq(node)) node.items.forEach(resetScalarsToSourceText);
    else if (isMap(node)) node.items.forEach(({ key, value }) => [key, value].forEach(resetScalarsToSourceText));
    else if (isScalar(node) && node.value !== null && !isMergeKey(node)) node.value = node.source;
}

function toPlainValue(document: Document): unknown {
    try {
        return document.toJS();
    } catch {
        const message = "A tag (!!) or a merge (<<) cannot be resolved";
        throw new YAMLParseError([0, 0], "BAD_ALIAS", message);
    }
}

/** Cuts a parser's message off at its first quotation mark. */
function withoutQuotedInput(message: string): string {
    return message.split(/: ?["']|["'`]/, 1)[0]?.trim() ?? message;
}

/** If the path leads to no node, the offset is that of its nearest existing ancestor. */
function locate(document: Document, path: Path): { readonly offset: number; readonly node?: unknown } {
    let offset = startOffsetOf(document.contents) ?? 0;
    let node: unknown = document.contents;
    for (const segment of path) {
        if (isMap(node)) {
            const pair = indexPairsByKey(node).get(segment);
            if (pair === undefined) return { offset };
            offset = startOffsetOf(pair.key) ?? offset;
            node = pair.value;
        } else if (isSeq(node) && typeof segment === "number") {
            node = node.items[segment];
            offset = startOffsetOf(node) ?? offset;
        } else return { offset };
    }
    return { offset, node };
}

const pairIndexes = new WeakMap<YAMLMap, ReadonlyMap<unknown, Pair>>();

/** The entries of a map by key, merged entries included. */
function indexPairsByKey(map: YAMLMap): ReadonlyMap<unknown, Pair> {
    return pairIndexes.getOrInsertComputed(map, () => {
        const mergedMaps = map.items
            .filter(({ key }) => isMergeKey(key))
            .flatMap(({ value }) => mergeSources(value))
            .filter(isMap);
        // The last entry for a key wins. In `<<: [*a, *b]`, `a` overrides `b`, and the map's own keys override both.
        const pairs = new Map(mergedMaps.reverse().flatMap((mergedMap) => [...indexPairsByKey(mergedMap)]));
        for (const pair of map.items) if (isScalar(pair.key)) pairs.set(pair.key.value, pair);
        return pairs;
    });
}

function startOffsetOf(node: unknown): number | undefined {
    return isNode(node) ? node.range?.[0] : undefined;
}
