import type { LeaseObject } from "../adapters/kube";

/**
 * Of a turn so many may be taken at a time. It is no permission to change anything: an operation takes it that holds its own lock
 * already.
 */
export type Turn = { readonly drain: number } | { readonly away: Away };

/** A node of a pool that is drained, restarted or taken out. */
export interface Away {
    readonly pool: string;
    readonly node: string;
    /** Nodes of the pool that may be away at a time; Infinity: this one need not wait, and only counts for others. */
    readonly limit: number;
    /** Names of those that are away, with or without a turn. */
    readonly others: () => Promise<readonly string[]>;
}

const DRAIN_PREFIX = "pulumi-mke-drain-";
const AWAY_PREFIX = "pulumi-mke-away-";
const POOL_ANNOTATION = "pulumi-mke/pool";

export function isTurn(kind: object): kind is Turn {
    return "drain" in kind || "away" in kind;
}

export function isTurnLease({ name }: Pick<LeaseObject, "name">): boolean {
    return name.startsWith(DRAIN_PREFIX) || name.startsWith(AWAY_PREFIX);
}

/** Turns to drain count against each other, and those of one pool. */
export function countsAgainst(turn: Turn, { name, annotations }: LeaseObject): boolean {
    if ("drain" in turn) return name.startsWith(DRAIN_PREFIX);
    const { pool, node } = turn.away;
    return name.startsWith(AWAY_PREFIX) && annotations[POOL_ANNOTATION] === pool && name !== leaseOfAway(node);
}

export function limitOf(turn: Turn): number {
    return "drain" in turn ? turn.drain : turn.away.limit;
}

/** The Lease to take: of the node, or for a turn to drain the first that is none of those in use. */
export function leaseOfTurn(turn: Turn, inUse: readonly LeaseObject[]): string {
    if ("away" in turn) return leaseOfAway(turn.away.node);
    let index = 0;
    while (inUse.some(({ name }) => name === `${DRAIN_PREFIX}${index}`)) index += 1;
    return `${DRAIN_PREFIX}${index}`;
}

/** Names of the pool's nodes that are away without a turn of anybody's. */
export async function awayWithoutTurn(turn: Turn, inUse: readonly LeaseObject[]): Promise<readonly string[]> {
    if ("drain" in turn || turn.away.limit === Infinity) return [];
    const { node, others } = turn.away;
    const counted = [leaseOfAway(node), ...inUse.map(({ name }) => name)];
    return (await others()).filter((name) => !counted.includes(leaseOfAway(name)));
}

export function annotationsOfTurn(turn: Turn): Record<string, string> {
    return "away" in turn ? { [POOL_ANNOTATION]: turn.away.pool } : {};
}

/** For people: what is waited for. */
export function nameOfTurn(turn: Turn): string {
    return "drain" in turn ? "to drain" : `to disrupt a node of pool ${turn.away.pool}`;
}

function leaseOfAway(node: string): string {
    return `${AWAY_PREFIX}${node}`;
}
