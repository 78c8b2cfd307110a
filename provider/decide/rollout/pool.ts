import type { NodeObject } from "../../model/cluster";
import type { PoolInputs } from "../../model/inputs";
import { findNodeByName } from "../../model/membership/node-lookup";
import { resolveMaxUnavailable } from "../../model/rollout/pool";
import { CORDON_ANNOTATION, POOL_ANNOTATION } from "../host/names";

/** The names of the pool's unavailable Nodes: NotReady for any reason, or cordoned by pulumi-mke. */
export function unavailablePoolNodes(pool: string, nodes: readonly NodeObject[]): string[] {
    return nodesInPool(pool, nodes)
        .filter(isUnavailable)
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
    const node = findNodeByName(nodes, nodeName);
    if (node === undefined || isUnavailable(node)) return Infinity;
    // Count this Node even if it has no pool annotation yet.
    return resolveMaxUnavailable(maxUnavailable, new Set([...nodesInPool(name, nodes), node]).size);
}

function nodesInPool(pool: string, nodes: readonly NodeObject[]): NodeObject[] {
    return nodes.filter(({ annotations }) => annotations[POOL_ANNOTATION] === pool);
}

function isUnavailable({ ready, annotations }: NodeObject): boolean {
    return !ready || annotations[CORDON_ANNOTATION] !== undefined;
}
