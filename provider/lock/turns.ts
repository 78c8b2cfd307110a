import type { LeaseObject } from "../adapters/kube";

/**
 * One slot of a semaphore that is built from Leases. `drain` is the maximum number of concurrent drains; `away` limits
 * the unavailable nodes of a worker pool. A slot does not authorise any change: the operation must already hold its
 * node or control plane lock.
 */
export type Turn = { readonly drain: number } | { readonly away: UnavailabilitySlot };

/** A pool's node that is being drained, restarted or removed. */
export interface UnavailabilitySlot {
    readonly pool: string;
    readonly node: string;
    /**
     * How many of the pool's nodes may be unavailable at once. With Infinity, this node never waits, but other nodes
     * still count it as unavailable.
     */
    readonly limit: number;
    /**
     * Returns the names of the pool's unavailable nodes, whether or not they hold a slot. It is called before and after
     * the Lease is taken. The first call is only an optimisation, and may miss a node. The second call (`isFinal`)
     * decides whether the slot is granted, and must read current data.
     */
    readonly others: (isFinal: boolean) => Promise<readonly string[]>;
}

const DRAIN_PREFIX = "pulumi-mke-drain-";
const UNAVAILABLE_LEASE_PREFIX = "pulumi-mke-away-";
const POOL_ANNOTATION = "pulumi-mke/pool";

export function isTurn(kind: object): kind is Turn {
    return "drain" in kind || "away" in kind;
}

export function isTurnLease({ name }: Pick<LeaseObject, "name">): boolean {
    return name.startsWith(DRAIN_PREFIX) || name.startsWith(UNAVAILABLE_LEASE_PREFIX);
}

/**
 * True if the Lease occupies a slot of the same semaphore. For a drain, every drain Lease does. For a pool, the Leases
 * of the pool's other nodes do.
 */
export function countsAgainst(turn: Turn, { name, annotations }: LeaseObject): boolean {
    if ("drain" in turn) return name.startsWith(DRAIN_PREFIX);
    const { pool, node } = turn.away;
    return (
        name.startsWith(UNAVAILABLE_LEASE_PREFIX) &&
        annotations[POOL_ANNOTATION] === pool &&
        name !== unavailableLeaseName(node)
    );
}

export function limitOf(turn: Turn): number {
    return "drain" in turn ? turn.drain : turn.away.limit;
}

/**
 * The name of the Lease to take: `pulumi-mke-away-<node>` for a pool, or the first unused `pulumi-mke-drain-<number>`
 * for a drain.
 */
export function leaseOfTurn(turn: Turn, inUse: readonly LeaseObject[]): string {
    if ("away" in turn) return unavailableLeaseName(turn.away.node);
    let index = 0;
    while (inUse.some(({ name }) => name === `${DRAIN_PREFIX}${index}`)) index += 1;
    return `${DRAIN_PREFIX}${index}`;
}

/** The names of the pool's unavailable nodes that hold no slot, such as a node that has crashed. */
export async function unavailableWithoutSlot(
    turn: Turn,
    inUse: readonly LeaseObject[],
    isFinal: boolean,
): Promise<readonly string[]> {
    if ("drain" in turn || turn.away.limit === Infinity) return [];
    const { node, others } = turn.away;
    const counted = [unavailableLeaseName(node), ...inUse.map(({ name }) => name)];
    return (await others(isFinal)).filter((name) => !counted.includes(unavailableLeaseName(name)));
}

export function annotationsOfTurn(turn: Turn): Record<string, string> {
    return "away" in turn ? { [POOL_ANNOTATION]: turn.away.pool } : {};
}

export function nameOfTurn(turn: Turn): string {
    return "drain" in turn ? "to drain" : `to disrupt a node of pool ${turn.away.pool}`;
}

function unavailableLeaseName(node: string): string {
    return `${UNAVAILABLE_LEASE_PREFIX}${node}`;
}
