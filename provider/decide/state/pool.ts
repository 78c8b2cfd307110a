import type { NodeObject } from "../../model/cluster";
import type { PoolInputs } from "../../model/inputs";
import { nodeNamed } from "../../model/named";
import { unavailableLimit } from "../../model/pool";
import { CORDON_ANNOTATION, POOL_ANNOTATION } from "../host/names";

/** Names of the pool's Nodes that are away, whoever took them: NotReady, or cordoned for an operation of ours. */
export function awayIn(pool: string, nodes: readonly NodeObject[]): string[] {
    return membersOf(pool, nodes)
        .filter(isAway)
        .map(({ name }) => name);
}

/**
 * How many nodes of the pool may be away at a time while this one is worked on. It may always be that is away already: whatever
 * brings it back, or takes it out for good, helps the others.
 */
export function mostAway({ name, maxUnavailable }: PoolInputs, nodeName: string, nodes: readonly NodeObject[]): number {
    const own = nodeNamed(nodes, nodeName);
    if (own === undefined || isAway(own)) return Infinity;
    // Its annotation may not be written yet.
    return unavailableLimit(maxUnavailable, new Set([...membersOf(name, nodes), own]).size);
}

function membersOf(pool: string, nodes: readonly NodeObject[]): NodeObject[] {
    return nodes.filter(({ annotations }) => annotations[POOL_ANNOTATION] === pool);
}

function isAway({ ready, annotations }: NodeObject): boolean {
    return !ready || annotations[CORDON_ANNOTATION] !== undefined;
}
