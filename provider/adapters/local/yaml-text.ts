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
import { yamlDocuments } from "../yaml-documents";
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
}

/** A YAML syntax error. The message never quotes the input, which may contain keys. */
export class YamlSyntaxError extends Error {
    constructor(
        what: string,
        readonly place: TextPosition,
    ) {
        super(what);
    }
}

/** All documents of a text; throws a YamlSyntaxError. JSON is YAML too. */
export function parseYamlText(text: string): readonly YamlDocument[] {
    const lines = new LineCounter();
    const positionAt = (offset: number): TextPosition => {
        const { line, col } = lines.linePos(offset);
        return { line: Math.max(line, 1), column: Math.max(col, 1) };
    };
    let values = 0;
    try {
        return yamlDocuments(text, { lineCounter: lines, merge: true, uniqueKeys: false }).map((document) => {
            const [error] = document.errors;
            if (error !== undefined) throw error;
            values = inlineAliases(document, values);
            const value = valueOf(document);
            restoreSpelling(document.contents);
            return {
                value,
                verbatim: valueOf(document),
                textPositionOf: (path) => positionAt(offsetOf(document, path)),
            };
        });
    } catch (error) {
        if (!(error instanceof YAMLParseError)) throw error;
        throw new YamlSyntaxError(withoutQuotedInput(error.message), positionAt(error.pos[0]));
    }
}

function restoreSpelling(node: unknown): void {
    if (isSeq(node)) node.items.forEach(restoreSpelling);
    else if (isMap(node)) node.items.forEach(({ key, value }) => [key, value].forEach(restoreSpelling));
    else if (isScalar(node) && node.value !== null && !isMergeKey(node)) node.value = node.source;
}

function valueOf(document: Document): unknown {
    try {
        return document.toJS();
    } catch {
        const what = "A tag (!!) or a merge (<<) cannot be resolved";
        throw new YAMLParseError([0, 0], "BAD_ALIAS", what);
    }
}

function withoutQuotedInput(message: string): string {
    return message.split(/: ?["']|["'`]/, 1)[0]?.trim() ?? message;
}

function offsetOf(document: Document, path: Path): number {
    let offset = startOf(document.contents) ?? 0;
    let node: unknown = document.contents;
    for (const step of path) {
        if (isMap(node)) {
            const pair = pairsOf(node).get(step);
            if (pair === undefined) return offset;
            offset = startOf(pair.key) ?? offset;
            node = pair.value;
        } else if (isSeq(node) && typeof step === "number") {
            node = node.items[step];
            offset = startOf(node) ?? offset;
        } else return offset;
    }
    return offset;
}

const pairIndexes = new WeakMap<YAMLMap, ReadonlyMap<unknown, Pair>>();

/** The entries of a map by key, merged entries included. */
function pairsOf(map: YAMLMap): ReadonlyMap<unknown, Pair> {
    const known = pairIndexes.get(map);
    if (known !== undefined) return known;
    const sources = map.items.flatMap(({ key, value }) => (isMergeKey(key) ? mergeSources(value) : []));
    const pairs = new Map(sources.reverse().flatMap((source) => (isMap(source) ? [...pairsOf(source)] : [])));
    for (const pair of map.items) if (isScalar(pair.key)) pairs.set(pair.key.value, pair);
    pairIndexes.set(map, pairs);
    return pairs;
}

function startOf(node: unknown): number | undefined {
    return isNode(node) ? node.range?.[0] : undefined;
}
