import type { NodeObject } from "./cluster";

const indexes = new WeakMap<readonly NodeObject[], ReadonlyMap<string, NodeObject>>();

/** Finds a Node by name. The index is cached per list, because a thousand resources may each search the same list. */
export function nodeNamed(nodes: readonly NodeObject[], name: string | undefined): NodeObject | undefined {
    const byName = indexes.get(nodes) ?? new Map(nodes.map((node) => [node.name, node]));
    indexes.set(nodes, byName);
    return name === undefined ? undefined : byName.get(name);
}
