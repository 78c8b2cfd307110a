import type { HostView } from "../adapters/host";
import { once } from "../basics/queue";
import type { OpenController } from "./controller";

/** Milliseconds for which idle clients stay open, so that the run's next operation can reuse them. */
const IDLE_TIMEOUT = 30_000;

/**
 * One controller's Kubernetes and etcd clients, with a reference count. They close soon after their last user has
 * released them.
 */
export class SharedClients {
    private refCount = 0;
    private idleTimer: NodeJS.Timeout | undefined;
    private hasClosed = false;

    constructor(
        readonly host: HostView,
        readonly controller: OpenController,
    ) {}

    get isClosedOrLost(): boolean {
        return this.hasClosed || this.host.isDisconnected;
    }

    /** Takes a reference, and returns a function that releases it. */
    acquire(): () => void {
        this.refCount += 1;
        clearTimeout(this.idleTimer);
        return once(() => {
            this.refCount -= 1;
            if (this.refCount === 0) this.idleTimer = setTimeout(() => this.close(), IDLE_TIMEOUT).unref();
        });
    }

    async withClients<T>(action: (controller: OpenController) => Promise<T>): Promise<T> {
        const release = this.acquire();
        try {
            return await action(this.controller);
        } finally {
            release();
        }
    }

    private close(): void {
        this.hasClosed = true;
        this.controller.close();
    }
}
