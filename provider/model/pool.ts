/** `maxUnavailable` as a count. A percentage of the pool's size is rounded down, to at least 1. */
export function unavailableLimit(maxUnavailable: number | string, size: number): number {
    if (typeof maxUnavailable === "number") return maxUnavailable;
    return Math.max(1, Math.floor((size * Number.parseInt(maxUnavailable, 10)) / 100));
}
