/** `maxUnavailable` as a count. A percentage of the pool's size is rounded down, to at least 1. */
export function resolveMaxUnavailable(maxUnavailable: number | string, poolSize: number): number {
    if (typeof maxUnavailable === "number") return maxUnavailable;
    return Math.max(1, Math.floor((poolSize * Number.parseInt(maxUnavailable, 10)) / 100));
}
