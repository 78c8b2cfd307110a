import { setTimeout as sleepFor } from "node:timers/promises";

/**
 * Both clocks are needed: the monotonic clock stops while the machine is suspended, and the wall clock can be adjusted.
 */
export interface LockClock {
    /** Milliseconds. */
    monotonic(): number;
    /** Milliseconds since 1970. */
    wall(): number;
    /** Resolves early if the signal is aborted. */
    sleep(milliseconds: number, signal?: AbortSignal): Promise<void>;
}

export interface LockTiming {
    /** Seconds until the Lease expires without a renewal; default 60. */
    readonly durationSeconds: number;
    /** Milliseconds between renewals; default 20 000. */
    readonly renewIntervalMs: number;
    /** Milliseconds until a failed renewal is tried again; default 2000. */
    readonly retryIntervalMs: number;
    /** Milliseconds for which a failed release is retried; default 60 000. */
    readonly releaseTimeoutMs: number;
    /** Milliseconds between polls of a held lock; default 2000, plus up to 100% jitter. */
    readonly pollIntervalMs: number;
    /**
     * `HeldLock.assertHeld` fails if the Lease expires within this many milliseconds, so that the step after the check
     * has time to run under the lock; default 10 000.
     */
    readonly expiryMarginMs: number;
    readonly clock: LockClock;
}

const systemClock: LockClock = {
    monotonic: () => performance.now(),
    wall: () => Date.now(),
    sleep: async (milliseconds, signal) => {
        await sleepFor(milliseconds, undefined, { ref: true, ...(signal && { signal }) }).catch((error: unknown) => {
            if (signal?.aborted !== true) throw error;
        });
    },
};

export const DEFAULT_TIMING: LockTiming = {
    durationSeconds: 60,
    renewIntervalMs: 20_000,
    retryIntervalMs: 2000,
    releaseTimeoutMs: 60_000,
    pollIntervalMs: 2000,
    expiryMarginMs: 10_000,
    clock: systemClock,
};

/** A moment on both clocks. */
export interface ClockInstant {
    readonly monotonic: number;
    readonly wall: number;
}

export function currentInstant(clock: LockClock): ClockInstant {
    return { monotonic: clock.monotonic(), wall: clock.wall() };
}

/**
 * Milliseconds since `start`, by whichever clock has advanced more, because a lock holder must also count the time for
 * which its machine was suspended.
 */
export function elapsedSince(clock: LockClock, start: ClockInstant): number {
    return Math.max(clock.monotonic() - start.monotonic, clock.wall() - start.wall);
}
