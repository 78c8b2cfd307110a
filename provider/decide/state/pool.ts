import type { NodeObject } from "../../model/cluster";
import type { PoolInputs } from "../../model/inputs";
import { nodeNamed } from "../../model/named";
import { unavailableLimit } from "../../model/pool";
import { CORDON_ANNOTATION, POOL_ANNOTATION } from "../host/names";

/** The names of the pool's unavailable Nodes: NotReady for any reason, or cordoned by pulumi-mke. */
export function unavailableIn(pool: string, nodes: readonly NodeObject[]): string[] {
    return membersOf(pool, nodes)
        .filter(isAway)
        .map(({ name }) => name);
}

/**
 * How many of the pool's nodes may be unavailable while this one is changed. A node that is already unavailable is not
 * limited, because repairing or removing it only helps the pool.
 */
export function unavailableLimitFor(
    { name, maxUnavailable }: PoolInputs,
    nodeName: string,
    nodes: readonly NodeObject[],
): number {
    const own = nodeNamed(nodes, nodeName);
    if (own === undefined || isAway(own)) return Infinity;
    // Count this Node even if it has no pool annotation yet.
    return unavailableLimit(maxUnavailable, new Set([...membersOf(name, nodes), own]).size);
}

function membersOf(pool: string, nodes: readonly NodeObject[]): NodeObject[] {
    return nodes.filter(({ annotations }) => annotations[POOL_ANNOTATION] === pool);
}

function isAway({ ready, annotations }: NodeObject): boolean {
    return !ready || annotations[CORDON_ANNOTATION] !== undefined;
}
