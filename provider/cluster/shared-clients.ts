import type { HostView } from "../adapters/host";
import type { OpenController } from "./controller";

/** Milliseconds for which idle clients stay open, so that the run's next operation can reuse them. */
const IDLE_TIMEOUT = 30_000;

/**
 * One controller's Kubernetes and etcd clients, with a reference count. They close soon after their last user has
 * released them.
 */
export class SharedClients {
    private users = 0;
    private idleTimer: NodeJS.Timeout | undefined;
    private ended = false;

    constructor(
        readonly host: HostView,
        readonly opened: OpenController,
    ) {}

    get isOver(): boolean {
        return this.ended || this.host.isLost;
    }

    /** Takes a reference, and returns a function that releases it. */
    use(): () => void {
        this.users += 1;
        clearTimeout(this.idleTimer);
        let isUsed = true;
        return () => {
            if (!isUsed) return;
            isUsed = false;
            this.users -= 1;
            if (this.users === 0) this.idleTimer = setTimeout(() => this.end(), IDLE_TIMEOUT).unref();
        };
    }

    async using<T>(action: (opened: OpenController) => Promise<T>): Promise<T> {
        const release = this.use();
        try {
            return await action(this.opened);
        } finally {
            release();
        }
    }

    private end(): void {
        this.ended = true;
        this.opened.close();
    }
}
