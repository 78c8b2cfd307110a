import { normalAddress } from "../model/addresses";

/** Hosts that have not responded to SSH in this run, so that it waits for each only once. It shortens waits and proves nothing. */
export class SilentHosts {
    private readonly since = new Map<string, number>();

    /** `askedAt`: when the unanswered attempt began, by `performance.now()`. */
    add(host: string, askedAt: number): void {
        if (!this.has(host)) this.since.set(normalAddress(host), askedAt);
    }

    delete(host: string): void {
        this.since.delete(normalAddress(host));
    }

    has(host: string): boolean {
        return this.since.has(normalAddress(host));
    }

    /** Milliseconds since its first unanswered attempt; 0 if it is not silent. */
    silentFor(host: string): number {
        const now = performance.now();
        return now - (this.since.get(normalAddress(host)) ?? now);
    }
}
