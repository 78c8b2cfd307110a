/** An unvalidated object from a parsed YAML or JSON document. */
export type Tree = Readonly<Record<string, unknown>>;

export function isTree(value: unknown): value is Tree {
    return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** Returns an empty object for any value that is not an object. */
export function treeOf(value: unknown): Tree {
    return isTree(value) ? value : {};
}
