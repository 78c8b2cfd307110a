import { before, type Deadline } from "./deadline";

interface Waiter {
    /** The waiter starts only while fewer than this many callers are active. */
    readonly accepts: number;
    readonly enter: () => void;
    readonly turn: Promise<void>;
}

export interface QueueOptions {
    /**
     * Start only while fewer than this many callers are active. Later callers wait behind this one. Default: the
     * queue's limit.
     */
    readonly accepts?: number;
    /** Called with the number of callers ahead, if this caller has to wait. */
    readonly waiting?: (ahead: number) => void;
}

/** An in-process FIFO semaphore. */
export class Queue {
    private active = 0;
    private readonly waiters: Waiter[] = [];

    constructor(private limit: number) {}

    /** The number of active callers. */
    get busy(): number {
        return this.active;
    }

    get isUnused(): boolean {
        return this.active === 0 && this.waiters.length === 0;
    }

    async run<T>(action: () => Promise<T>, { accepts = Infinity, waiting }: QueueOptions = {}): Promise<T> {
        const { turn } = this.enqueue(accepts);
        if (this.waiters.length > 0) waiting?.(this.waiters.length - 1 + this.active);
        await turn;
        try {
            return await action();
        } finally {
            this.leave();
        }
    }

    /**
     * Waits for a slot, and returns a function that releases it. Throws the result of `onTimeout` if the deadline
     * passes first.
     */
    async enter(deadline: Deadline, onTimeout: () => Error): Promise<() => void> {
        const waiter = this.enqueue(Infinity);
        try {
            await before(deadline, waiter.turn, onTimeout);
        } catch (error) {
            const at = this.waiters.indexOf(waiter);
            if (at >= 0) this.waiters.splice(at, 1);
            // The slot was granted just as the deadline passed, so pass it on.
            else this.leave();
            throw error;
        }
        return once(() => this.leave());
    }

    /** Lowers the limit, but never below one. */
    lowerTo(limit: number): void {
        this.limit = Math.max(1, Math.min(this.limit, limit));
    }

    /** Removes the limit, for current and future waiters. */
    openAll(): void {
        this.limit = Infinity;
        this.admit();
    }

    private enqueue(accepts: number): Waiter {
        let enter: () => void = () => undefined;
        const turn = new Promise<void>((resolve) => (enter = resolve));
        const waiter: Waiter = { accepts, enter, turn };
        this.waiters.push(waiter);
        this.admit();
        return waiter;
    }

    private leave(): void {
        this.active -= 1;
        this.admit();
    }

    private admit(): void {
        for (let next = this.waiters[0]; next !== undefined && this.hasRoomFor(next); next = this.waiters[0]) {
            this.waiters.shift();
            this.active += 1;
            next.enter();
        }
    }

    private hasRoomFor({ accepts }: Waiter): boolean {
        return this.active < Math.min(this.limit, accepts);
    }
}

/** Named queues, each of which is dropped once it is unused. */
export class Queues {
    private readonly all = new Map<string, Queue>();

    /**
     * Runs the action once fewer than `accepts` callers are active in the named queue. `waiting` receives the number of
     * callers ahead, if any.
     */
    async run<T>(
        name: string,
        accepts: number,
        waiting: (ahead: number) => void,
        action: () => Promise<T>,
    ): Promise<T> {
        const queue = this.all.get(name) ?? new Queue(Infinity);
        this.all.set(name, queue);
        try {
            return await queue.run(action, { accepts, waiting });
        } finally {
            if (queue.isUnused) this.all.delete(name);
        }
    }
}

function once(action: () => void): () => void {
    let done = false;
    return () => {
        if (!done) action();
        done = true;
    };
}
