import { awaitWithDeadline, type Deadline } from "./deadline";

interface Waiter {
    /** The waiter starts only while fewer than this many callers are active. */
    readonly maxActive: number;
    readonly grantSlot: () => void;
    readonly slotGranted: Promise<void>;
}

export interface QueueOptions {
    /**
     * Start only while fewer than this many callers are active. Later callers wait behind this one. Default: the
     * queue's limit.
     */
    readonly maxActive?: number;
    /** Called with the number of callers ahead, if this caller has to wait. */
    readonly onWait?: (ahead: number) => void;
}

/** An in-process FIFO semaphore. */
export class Queue {
    private active = 0;
    private readonly waiters: Waiter[] = [];

    constructor(private limit: number) {}

    /** The number of active callers. */
    get activeCount(): number {
        return this.active;
    }

    /** A new caller would not have to wait. */
    get hasFreeSlot(): boolean {
        return this.waiters.length === 0 && this.active < this.limit;
    }

    get isUnused(): boolean {
        return this.active === 0 && this.waiters.length === 0;
    }

    async run<T>(action: () => Promise<T>, { maxActive = Infinity, onWait }: QueueOptions = {}): Promise<T> {
        const { slotGranted } = this.enqueue(maxActive);
        if (this.waiters.length > 0) onWait?.(this.waiters.length - 1 + this.active);
        await slotGranted;
        try {
            return await action();
        } finally {
            this.release();
        }
    }

    /**
     * Waits for a slot, and returns a function that releases it. Throws the result of `onTimeout` if the deadline
     * passes first.
     */
    async acquire(deadline: Deadline, onTimeout: () => Error): Promise<() => void> {
        const waiter = this.enqueue(Infinity);
        try {
            await awaitWithDeadline(deadline, waiter.slotGranted, onTimeout);
        } catch (error) {
            const index = this.waiters.indexOf(waiter);
            if (index >= 0) this.waiters.splice(index, 1);
            // The slot was granted just as the deadline passed, so pass it on.
            else this.release();
            throw error;
        }
        return once(() => this.release());
    }

    /** Lowers the limit, but never below one. */
    lowerLimit(limit: number): void {
        this.limit = Math.max(1, Math.min(this.limit, limit));
    }

    /** Removes the limit, for current and future waiters. */
    removeLimit(): void {
        this.limit = Infinity;
        this.admitWaiters();
    }

    private enqueue(maxActive: number): Waiter {
        const { promise: slotGranted, resolve: grantSlot }: PromiseWithResolvers<void> = Promise.withResolvers();
        const waiter: Waiter = { maxActive, grantSlot, slotGranted };
        this.waiters.push(waiter);
        this.admitWaiters();
        return waiter;
    }

    private release(): void {
        this.active -= 1;
        this.admitWaiters();
    }

    private admitWaiters(): void {
        for (let next = this.waiters[0]; next !== undefined && this.hasRoomFor(next); next = this.waiters[0]) {
            this.waiters.shift();
            this.active += 1;
            next.grantSlot();
        }
    }

    private hasRoomFor({ maxActive }: Waiter): boolean {
        return this.active < Math.min(this.limit, maxActive);
    }
}

/** Named queues, each of which is dropped once it is unused. */
export class NamedQueues {
    private readonly queuesByName = new Map<string, Queue>();

    /**
     * Runs the action once fewer than `maxActive` callers are active in the named queue. `onWait` receives the number
     * of callers ahead, if any.
     */
    async run<T>(
        name: string,
        maxActive: number,
        onWait: (ahead: number) => void,
        action: () => Promise<T>,
    ): Promise<T> {
        const queue = this.queuesByName.getOrInsertComputed(name, () => new Queue(Infinity));
        try {
            return await queue.run(action, { maxActive, onWait });
        } finally {
            if (queue.isUnused) this.queuesByName.delete(name);
        }
    }
}

export function once(action: () => void): () => void {
    let done = false;
    return () => {
        if (!done) action();
        done = true;
    };
}
