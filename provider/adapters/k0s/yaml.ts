import { stringify, type Tags } from "yaml";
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
