/**
 * Counts the renewals in successive readings of a Lease's `renewTime`; undefined stands for a missing Lease. The
 * holder's clock may be skewed or set back, so each reading is compared only with the one before it.
 */
export function countRenewals(renewTimes: readonly (string | undefined)[]): number {
    const times = renewTimes.map((time) => Date.parse(time ?? "") || 0);
    return times.filter((time, index) => time > (times[index - 1] ?? Infinity)).length;
}
