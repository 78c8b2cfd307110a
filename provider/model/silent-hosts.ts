import { normalAddress } from "./addresses";

/**
 * Hosts that have not responded to SSH in this Pulumi run, so that the run waits for each only once. This is only used
 * to shorten waits, never as evidence that a host is dead.
 */
export class UnresponsiveHosts {
    private readonly since = new Map<string, number>();
    private readonly responded = new Set<string>();
    private readonly lost = new Set<string>();
    private readonly listeners = new Set<() => void>();

    /** `askedAt` is the value of `performance.now()` when the failed connection attempt began. */
    add(host: string, askedAt: number): void {
        if (!this.has(host)) this.since.set(normalAddress(host), askedAt);
    }

    delete(host: string): void {
        this.since.delete(normalAddress(host));
        this.responded.add(normalAddress(host));
    }

    /** A restore has declared these hosts gone. */
    declareLost(hosts: readonly string[]): void {
        for (const host of hosts) this.lost.add(normalAddress(host));
        for (const listener of [...this.listeners]) listener();
    }

    /** True if a restore has declared the host gone, and no machine has responded at its address in this run. */
    isLost(host: string): boolean {
        return this.lost.has(normalAddress(host)) && !this.responded.has(normalAddress(host));
    }

    /** Resolves once the host counts as lost, unless the signal is aborted first. */
    whenLost(host: string, signal: AbortSignal): Promise<void> {
        return new Promise((resolve) => {
            const listener = (): void => (this.isLost(host) ? resolve() : undefined);
            this.listeners.add(listener);
            signal.addEventListener("abort", () => this.listeners.delete(listener));
            listener();
        });
    }

    has(host: string): boolean {
        return this.since.has(normalAddress(host));
    }

    /** Milliseconds since the first unanswered attempt to reach the host; 0 if it is not listed as unresponsive. */
    silentFor(host: string): number {
        const now = performance.now();
        return now - (this.since.get(normalAddress(host)) ?? now);
    }
}
