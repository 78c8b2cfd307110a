import { normalizeAddress } from "../addresses";

/**
 * Hosts that have not responded to SSH in this Pulumi run, so that the run waits for each only once. This is only used
 * to shorten waits, never as evidence that a host is dead.
 */
export class UnresponsiveHosts {
    private readonly unresponsiveSince = new Map<string, number>();
    private readonly responsiveHosts = new Set<string>();
    private readonly lostHosts = new Set<string>();
    private readonly listeners = new Set<() => void>();

    /** `attemptStartedAt` is the value of `performance.now()` when the failed connection attempt began. */
    markUnresponsive(host: string, attemptStartedAt: number): void {
        this.unresponsiveSince.getOrInsert(normalizeAddress(host), attemptStartedAt);
    }

    markResponsive(host: string): void {
        this.unresponsiveSince.delete(normalizeAddress(host));
        this.responsiveHosts.add(normalizeAddress(host));
    }

    /** Records hosts that were declared permanently lost in a `pulumi-mke restore`. */
    declareLost(hosts: readonly string[]): void {
        const knownCount = this.lostHosts.size;
        for (const host of hosts) this.lostHosts.add(normalizeAddress(host));
        // Every probe reports the same hosts again, and every waiting operation listens.
        if (this.lostHosts.size === knownCount) return;
        for (const listener of [...this.listeners]) listener();
    }

    /** True if a restore has declared the host gone, and no machine has responded at its address in this run. */
    isLost(host: string): boolean {
        return this.lostHosts.has(normalizeAddress(host)) && !this.responsiveHosts.has(normalizeAddress(host));
    }

    /** `whenLost` resolves once the host counts as lost, unless `stopWatching` is called first. */
    watchForLoss(host: string): { readonly whenLost: Promise<void>; readonly stopWatching: () => void } {
        const { promise: whenLost, resolve }: PromiseWithResolvers<void> = Promise.withResolvers();
        const listener = (): void => (this.isLost(host) ? resolve() : undefined);
        this.listeners.add(listener);
        listener();
        return { whenLost, stopWatching: () => void this.listeners.delete(listener) };
    }

    has(host: string): boolean {
        return this.unresponsiveSince.has(normalizeAddress(host));
    }

    /** Milliseconds since the first unanswered attempt to reach the host; 0 if it is not listed as unresponsive. */
    unresponsiveForMs(host: string): number {
        const now = performance.now();
        return now - (this.unresponsiveSince.get(normalizeAddress(host)) ?? now);
    }
}
