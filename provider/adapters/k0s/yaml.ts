import { isDeepStrictEqual } from "node:util";
import { isMap, stringify, type Tags, type YAMLMap } from "yaml";
import { type RawObject, isObject, objectOrEmpty } from "../../model/raw-object";
import { parseYamlDocuments } from "../yaml-documents";

const TIMESTAMP_TAG = "tag:yaml.org,2002:timestamp";

/**
 * k0s reads YAML 1.1 (sigs.k8s.io/yaml), in which `on` is a boolean and `0644` is octal, so such strings need quotes.
 * Dates remain strings.
 */
const K0S_YAML_OPTIONS = {
    version: "1.1",
    customTags: (tags: Tags) => tags.filter((tag) => typeof tag === "string" || tag.tag !== TIMESTAMP_TAG),
} as const;

/** Parses only the first document, as k0s does (goyaml). The error that it throws may quote the text. */
export function parseK0sYaml(text: string): unknown {
    const [first] = parseYamlDocuments(text, K0S_YAML_OPTIONS);
    const [error] = first?.errors ?? [];
    if (error !== undefined) throw error;
    return (first?.toJS() ?? null) as unknown;
}

/** Serialises a configuration so that k0s reads back the same values. */
export function stringifyK0sYaml(config: unknown): string {
    return stringify(config, K0S_YAML_OPTIONS);
}

/**
 * Like `stringifyK0sYaml`, but keeps the comments and the layout of `text` around the fields that do not change. Starts
 * over if that would give other values, as an edit inside an anchor can.
 */
export function rewriteK0sYaml(text: string, config: RawObject): string {
    const [document] = parseYamlDocuments(text, K0S_YAML_OPTIONS);
    if (document === undefined || !isMap(document.contents) || document.contents.flow === true)
        return stringifyK0sYaml(config);
    const patch = (map: YAMLMap, before: RawObject, after: RawObject): void => {
        for (const key of Object.keys({ ...before, ...after })) {
            const [node, value] = [map.get(key, true), after[key]];
            if (isDeepStrictEqual(before[key], value)) continue;
            if (value === undefined) map.delete(key);
            else if (isMap(node) && isObject(value)) patch(node, objectOrEmpty(before[key]), value);
            else map.set(key, document.createNode(value));
        }
    };
    patch(document.contents, objectOrEmpty(document.toJS()), config);
    try {
        const patched = document.toString();
        if (isDeepStrictEqual(parseK0sYaml(patched), config)) return patched;
    } catch {
        // The edit has removed an anchor that an alias refers to.
    }
    return stringifyK0sYaml(config);
}

/** Returns undefined for invalid YAML. The parser's error is dropped, because it may quote secrets. */
export function tryParseK0sYaml(content: string): unknown {
    try {
        return parseK0sYaml(content);
    } catch {
        return undefined;
    }
}
