/** The simulation's clock and timer queue. */

export interface SimTimer {
    cancel(): void;
}

interface ScheduledAction {
    readonly due: number;
    readonly action: () => void;
}

/**
 * Counts simulated seconds since the start. Timers run in the order of their due times, and the clock shows a timer's
 * due time while that timer runs, so intervals do not depend on CPU load. Real time only sets the pace.
 */
export class SimClock {
    private readonly queue: ScheduledAction[] = [];
    private readonly startedAt = performance.now();
    private readonly epoch = Date.now();
    /** The total seconds that `advance` has added. */
    private skipped = 0;
    private current = 0;
    private isRunningAction = false;
    private closed = false;
    private realTimer: NodeJS.Timeout | undefined;

    /** `speed` is the number of simulated seconds per real second. At 0, only `advance` moves the clock. */
    constructor(readonly speed: number) {}

    get now(): number {
        return this.isRunningAction ? this.current : this.pacedTime;
    }

    /** Converts a simulated time to milliseconds since 1970, as the simulated servers store it. */
    toEpochMs(seconds: number): number {
        return this.epoch + seconds * 1000;
    }

    /**
     * The milliseconds by which real time is ahead of simulated time. Adding this offset to a simulated timestamp gives
     * a real timestamp of the same age.
     */
    get drift(): number {
        return Date.now() - this.toEpochMs(this.now);
    }

    after(seconds: number, action: () => void): SimTimer {
        const event = { due: this.now + Math.max(0, seconds), action };
        const index = this.queue.findIndex(({ due }) => due > event.due);
        this.queue.splice(index < 0 ? this.queue.length : index, 0, event);
        this.scheduleRealTimer();
        return {
            cancel: () => {
                const index = this.queue.indexOf(event);
                if (index >= 0) this.queue.splice(index, 1);
            },
        };
    }

    wait(seconds: number): Promise<void> {
        return new Promise((resolve) => void this.after(seconds, resolve));
    }

    /** Runs all timers that are due, then runs the action with the clock stopped. External calls into the model use this method. */
    runAtomically<T>(action: () => T): T {
        if (this.isRunningAction) return action();
        this.runUntil(this.pacedTime);
        return this.runAt(this.now, action);
    }

    /** Moves the clock forward and runs the timers that become due. */
    advance(seconds: number): void {
        const target = this.now + seconds;
        this.skipped += seconds;
        this.runUntil(target);
    }

    close(): void {
        this.closed = true;
        this.queue.length = 0;
        clearTimeout(this.realTimer);
    }

    private get pacedTime(): number {
        return this.skipped + ((performance.now() - this.startedAt) / 1000) * this.speed;
    }

    private runUntil(target: number): void {
        for (let next = this.queue[0]; next !== undefined && next.due <= target; next = this.queue[0]) {
            this.queue.shift();
            this.runAt(next.due, next.action);
        }
        this.scheduleRealTimer();
    }

    private runAt<T>(time: number, action: () => T): T {
        const nested = this.isRunningAction;
        this.isRunningAction = true;
        this.current = time;
        try {
            return action();
        } finally {
            this.isRunningAction = nested;
        }
    }

    private scheduleRealTimer(): void {
        clearTimeout(this.realTimer);
        const next = this.queue[0];
        if (next === undefined || this.speed === 0 || this.closed) return;
        const delay = Math.max(0, ((next.due - this.pacedTime) / this.speed) * 1000);
        this.realTimer = setTimeout(() => this.runUntil(this.pacedTime), Math.min(delay, 2 ** 31 - 1)).unref();
    }
}
