/** The ordered, asynchronous message queue of an in-memory connection. */

/** Runs each message at the other end of a connection, asynchronously and in order. */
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
    private isHeld = false;

    send(message: () => void): void {
        if (this.queue.push(message) === 1) setImmediate(this.deliver);
    }

    hold(): void {
        this.isHeld = true;
    }

    release(): void {
        this.isHeld = false;
        setImmediate(this.deliver);
    }

    private readonly deliver = (): void => {
        if (this.isHeld) return;
        Link.deliveries += 1;
        for (const message of this.queue.splice(0)) message();
    };
}
