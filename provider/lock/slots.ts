import type { LeaseObject } from "../adapters/kube";

/**
 * One slot of a semaphore that is built from Leases. `drain` is the maximum number of concurrent drains; `unavailable`
 * limits the unavailable nodes of a worker pool. A slot does not authorise any change: the operation must already hold
 * its node or control plane lock.
 */
export type SemaphoreSlot = { readonly drain: number } | { readonly unavailable: UnavailabilitySlot };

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
    readonly listUnavailableNodes: (isFinal: boolean) => Promise<readonly string[]>;
}

const DRAIN_LEASE_PREFIX = "pulumi-mke-drain-";
const UNAVAILABLE_LEASE_PREFIX = "pulumi-mke-away-";
const POOL_ANNOTATION = "pulumi-mke/pool";

export function isSemaphoreSlot(kind: object): kind is SemaphoreSlot {
    return "drain" in kind || "unavailable" in kind;
}

export function isSlotLease({ name }: Pick<LeaseObject, "name">): boolean {
    return name.startsWith(DRAIN_LEASE_PREFIX) || name.startsWith(UNAVAILABLE_LEASE_PREFIX);
}

/**
 * True if the Lease occupies a slot of the same semaphore. For a drain, every drain Lease does. For a pool, the Leases
 * of the pool's other nodes do.
 */
export function countsAgainstLimit(slot: SemaphoreSlot, { name, annotations }: LeaseObject): boolean {
    if ("drain" in slot) return name.startsWith(DRAIN_LEASE_PREFIX);
    const { pool, node } = slot.unavailable;
    return (
        name.startsWith(UNAVAILABLE_LEASE_PREFIX) &&
        annotations[POOL_ANNOTATION] === pool &&
        name !== unavailableLeaseName(node)
    );
}

export function concurrencyLimitOf(slot: SemaphoreSlot): number {
    return "drain" in slot ? slot.drain : slot.unavailable.limit;
}

/**
 * The name of the Lease to take: `pulumi-mke-away-<node>` for a pool, or the first unused `pulumi-mke-drain-<number>`
 * for a drain.
 */
export function chooseSlotLeaseName(slot: SemaphoreSlot, heldLeases: readonly LeaseObject[]): string {
    if ("unavailable" in slot) return unavailableLeaseName(slot.unavailable.node);
    let index = 0;
    while (heldLeases.some(({ name }) => name === `${DRAIN_LEASE_PREFIX}${index}`)) index += 1;
    return `${DRAIN_LEASE_PREFIX}${index}`;
}

/** The names of the pool's unavailable nodes that hold no slot, such as a node that has crashed. */
export async function findUnavailableWithoutSlot(
    slot: SemaphoreSlot,
    heldLeases: readonly LeaseObject[],
    isFinal: boolean,
): Promise<readonly string[]> {
    if ("drain" in slot || slot.unavailable.limit === Infinity) return [];
    const { node, listUnavailableNodes } = slot.unavailable;
    const countedLeaseNames = [unavailableLeaseName(node), ...heldLeases.map(({ name }) => name)];
    return (await listUnavailableNodes(isFinal)).filter(
        (name) => !countedLeaseNames.includes(unavailableLeaseName(name)),
    );
}

export function slotAnnotations(slot: SemaphoreSlot): Record<string, string> {
    return "unavailable" in slot ? { [POOL_ANNOTATION]: slot.unavailable.pool } : {};
}

export function describeSlotPurpose(slot: SemaphoreSlot): string {
    return "drain" in slot ? "to drain" : `to disrupt a node of pool ${slot.unavailable.pool}`;
}

function unavailableLeaseName(node: string): string {
    return `${UNAVAILABLE_LEASE_PREFIX}${node}`;
}
