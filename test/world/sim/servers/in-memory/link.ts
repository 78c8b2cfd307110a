/** The ordered, asynchronous message queue of an in-memory connection. */

/** A connection or channel. A message is a callback, which runs at the other end, asynchronously and in order. */
export interface Carrier {
    send(message: () => void): void;
}

/** Carries both directions of one connection within this process. */
export class Link implements Carrier {
    /**
     * Counts the deliveries of all links. The virtual clock (engine/virtual-time.ts) uses the count to detect activity
     * that the event loop's own metrics do not include.
     */
    static deliveries = 0;

    private readonly queue: (() => void)[] = [];
    private isPaused = false;

    send(message: () => void): void {
        if (this.queue.length === 0) setImmediate(this.deliver);
        this.queue.push(message);
    }

    pause(): void {
        this.isPaused = true;
    }

    resume(): void {
        this.isPaused = false;
        setImmediate(this.deliver);
    }

    private readonly deliver = (): void => {
        if (this.isPaused) return;
        Link.deliveries += 1;
        for (const message of this.queue.splice(0)) message();
    };
}
