/** The simulation's clock and timer queue. */

/** The longest delay that `setTimeout` accepts. */
const MAX_TIMEOUT_MS = 2 ** 31 - 1;

export interface SimTimer {
    cancel(): void;
}

/**
 * Counts simulated seconds since the start. Timers run in the order of their due times, and the clock shows a timer's
 * due time while that timer runs, so intervals do not depend on CPU load. Real time only sets the pace.
 */
export class SimClock {
    private readonly queue: { readonly due: number; readonly action: () => void }[] = [];
    private readonly realStartMs = performance.now();
    private readonly startEpochMs = Date.now();
    /** The total seconds that `advance` has added. */
    private advancedSeconds = 0;
    /** The time that the clock shows while an action runs. Undefined between actions. */
    private frozenTime: number | undefined;
    private isClosed = false;
    private realTimer: NodeJS.Timeout | undefined;
    /** The simulated time at which `realTimer` fires. */
    private realTimerDue: number | undefined;

    /** `speed` is the number of simulated seconds per real second. At 0, only `advance` moves the clock. */
    constructor(readonly speed: number) {}

    get now(): number {
        return this.frozenTime ?? this.pacedTime;
    }

    /** Converts a simulated time to milliseconds since 1970, as the simulated servers store it. */
    toEpochMs(seconds: number): number {
        return this.startEpochMs + seconds * 1000;
    }

    /**
     * The milliseconds by which real time is ahead of simulated time. Adding this offset to a simulated timestamp gives
     * a real timestamp of the same age.
     */
    get realTimeOffsetMs(): number {
        return Date.now() - this.toEpochMs(this.now);
    }

    after(seconds: number, action: () => void): SimTimer {
        const timer = { due: this.now + Math.max(0, seconds), action };
        const firstLater = this.queue.findIndex(({ due }) => due > timer.due);
        this.queue.splice(firstLater < 0 ? this.queue.length : firstLater, 0, timer);
        this.scheduleRealTimer();
        return {
            cancel: () => {
                const index = this.queue.indexOf(timer);
                if (index >= 0) this.queue.splice(index, 1);
            },
        };
    }

    wait(seconds: number): Promise<void> {
        return new Promise((resolve) => void this.after(seconds, resolve));
    }

    /** Runs all timers that are due, then runs the action with the clock stopped. External calls into the model use this method. */
    runAtomically<T>(action: () => T): T {
        if (this.frozenTime !== undefined) return action();
        this.runUntil(this.pacedTime);
        return this.runAt(this.now, action);
    }

    /** Moves the clock forward and runs the timers that become due. */
    advance(seconds: number): void {
        const target = this.now + seconds;
        this.advancedSeconds += seconds;
        this.realTimerDue = undefined;
        this.runUntil(target);
    }

    close(): void {
        this.isClosed = true;
        this.queue.length = 0;
        clearTimeout(this.realTimer);
    }

    /** The simulated time that follows from the elapsed real time and all calls of `advance`. */
    private get pacedTime(): number {
        return this.advancedSeconds + ((performance.now() - this.realStartMs) / 1000) * this.speed;
    }

    private runUntil(target: number): void {
        for (let next = this.queue[0]; next !== undefined && next.due <= target; next = this.queue[0]) {
            this.queue.shift();
            this.runAt(next.due, next.action);
        }
        this.scheduleRealTimer();
    }

    private runAt<T>(time: number, action: () => T): T {
        const isNested = this.frozenTime !== undefined;
        this.frozenTime = time;
        try {
            return action();
        } finally {
            if (!isNested) this.frozenTime = undefined;
        }
    }

    private scheduleRealTimer(): void {
        const next = this.queue[0];
        if (next !== undefined && next.due === this.realTimerDue) return;
        clearTimeout(this.realTimer);
        this.realTimerDue = next?.due;
        if (next === undefined || this.speed === 0 || this.isClosed) return;
        const delayMs = Math.max(0, ((next.due - this.pacedTime) / this.speed) * 1000);
        const fire = (): void => {
            this.realTimerDue = undefined;
            this.runUntil(this.pacedTime);
        };
        this.realTimer = setTimeout(fire, Math.min(delayMs, MAX_TIMEOUT_MS)).unref();
    }
}

/** The timers of one simulated process, which are all cancelled when the process stops. */
export class TimerGroup {
    private readonly pending = new Set<SimTimer>();

    constructor(private readonly clock: SimClock) {}

    after(seconds: number, action: () => void): void {
        const timer = this.clock.after(seconds, () => {
            this.pending.delete(timer);
            action();
        });
        this.pending.add(timer);
    }

    cancelAll(): void {
        for (const timer of this.pending) timer.cancel();
        this.pending.clear();
    }
}
