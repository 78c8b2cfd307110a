import { stringify, type Tags } from "yaml";
import { yamlDocuments } from "../yaml-documents";

const TIMESTAMP = "tag:yaml.org,2002:timestamp";

/**
 * k0s reads YAML 1.1 (sigs.k8s.io/yaml), in which `on` is a boolean and `0644` is octal, so such strings need quotes. Dates remain
 * strings.
 */
const YAML_OF_K0S = {
    version: "1.1",
    customTags: (tags: Tags) => tags.filter((tag) => typeof tag === "string" || tag.tag !== TIMESTAMP),
} as const;

/** Parses only the first document, as k0s does (goyaml). The error that it throws may quote the text. */
export function parseK0sYaml(text: string): unknown {
    const [first] = yamlDocuments(text, YAML_OF_K0S);
    const [error] = first?.errors ?? [];
    if (error !== undefined) throw error;
    return (first?.toJS() ?? null) as unknown;
}

/** Serialises a configuration so that k0s reads back the same values. */
export function k0sYaml(config: unknown): string {
    return stringify(config, YAML_OF_K0S);
}
