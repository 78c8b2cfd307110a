/**
 * Counts the renewals in successive readings of a Lease's `renewTime`; undefined stands for a missing Lease. The
 * holder's clock may be skewed or set back, so each reading is compared only with the one before it.
 */
export function countRenewals(renewTimes: readonly (string | undefined)[]): number {
    // A missing or invalid time becomes 0, so a Lease that appears counts as renewed.
    const times = renewTimes.map((time) => Date.parse(time ?? "") || 0);
    const renewals = times.filter((time, index) => {
        const previousTime = times[index - 1];
        return previousTime !== undefined && time > previousTime;
    });
    return renewals.length;
}
