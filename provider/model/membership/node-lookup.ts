import type { NodeObject } from "../cluster";

const indexCache = new WeakMap<readonly NodeObject[], ReadonlyMap<string, NodeObject>>();

/** Finds a Node by name. The index is cached per list, because a thousand resources may each search the same list. */
export function findNodeByName(nodes: readonly NodeObject[], name: string | undefined): NodeObject | undefined {
    const byName = indexCache.getOrInsertComputed(nodes, () => new Map(nodes.map((node) => [node.name, node])));
    return name === undefined ? undefined : byName.get(name);
}
