/** Milliseconds. Tests that run in real time shorten the window. */
export const RETRY_TIMING = { window: 60_000 };

/**
 * The time that a run waits for one cluster after a transient error. All operations share it, so a lasting outage
 * delays the run once, however many nodes and calls it affects.
 */
export class RetryWindow {
    /** The controllers through which this run has reached the cluster. An outage of these has only just begun. */
    readonly reachedHosts = new Set<string>();
    private endsAt: number | undefined;
    private lastErrorAt = -Infinity;

    /** Returns the end of the window, as a value of `performance.now()`. An error after a recovery, or after a quiet minute, opens a new one. */
    recordError(failingSince = performance.now()): number {
        if (this.endsAt === undefined || performance.now() - this.lastErrorAt > RETRY_TIMING.window)
            this.endsAt = failingSince + RETRY_TIMING.window;
        this.lastErrorAt = performance.now();
        return this.endsAt;
    }

    recordRecovery(): void {
        this.endsAt = undefined;
    }
}
