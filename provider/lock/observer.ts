import type { LeaseObject } from "../adapters/kube";
import { partsOf } from "../model/owner";
import { ownerOfHolder } from "./leases";
import type { LockClock } from "./timing";

interface Observation {
    readonly version: string;
    readonly since: number;
    readonly renewed: boolean;
}

export interface ObserverOptions {
    readonly holder: string;
    /** The default duration of a Lease. */
    readonly durationSeconds: number;
    /** Other stacks' Leases may be taken over too once they are stale (`lock.adoptStale`). */
    readonly adoptStale: boolean;
}

/**
 * Detects expiry with the local clock: a Lease is stale once it has been observed unchanged for its whole duration.
 *
 * A Lease held by this process's own stack expires after the default duration, even if it specifies a longer one.
 * Pulumi runs one update per stack at a time, so such a Lease was presumably left by a killed run. The shorter expiry
 * is safe even if the holder is alive, because a live holder keeps renewing and verifies its lock before it acts.
 */
export class LeaseObserver {
    private readonly observations = new Map<string, Observation>();

    constructor(
        private readonly clock: LockClock,
        private readonly own: ObserverOptions,
    ) {}

    isStale(lease: LeaseObject): boolean {
        const version = `${lease.uid} ${lease.holder} ${lease.renewTime}`;
        const before = this.observations.get(lease.name);
        const isSame = before?.version === version;
        const since = isSame ? before.since : this.clock.monotonic();
        this.observations.set(lease.name, {
            version,
            since,
            renewed: before !== undefined && (before.renewed || !isSame),
        });
        return isSame && this.clock.monotonic() - since >= this.durationOf(lease);
    }

    /** A stale Lease may be taken over if it belongs to the same stack, or if `lock.adoptStale` is set. */
    mayAdopt({ holder }: LeaseObject): boolean {
        return this.own.adoptStale || isOfSameStack(holder, this.own.holder);
    }

    /** True once a renewal has been observed. */
    isRenewed({ name }: LeaseObject): boolean {
        return this.observations.get(name)?.renewed === true;
    }

    /** Milliseconds since the Lease's current version was first observed. */
    unchangedFor({ name }: LeaseObject): number {
        const since = this.observations.get(name)?.since;
        return since === undefined ? 0 : this.clock.monotonic() - since;
    }

    /**
     * The monotonic time at which an abandoned Lease becomes stale. Undefined until the Lease has been unchanged for
     * the default duration, because its holder may just be between renewals.
     */
    endOf(lease: LeaseObject): number | undefined {
        const since = this.observations.get(lease.name)?.since;
        const isAbandoned = since !== undefined && this.clock.monotonic() - since > this.own.durationSeconds * 1000;
        return isAbandoned ? since + this.durationOf(lease) : undefined;
    }

    /** Restarts all expiry timers after an API outage, during which no holder could renew. */
    interrupted(): void {
        this.observations.clear();
    }

    private durationOf({ holder, durationSeconds }: LeaseObject): number {
        const isSameStack = isOfSameStack(holder, this.own.holder);
        // A Lease without a duration gets the default, rather than counting as expired.
        const lifetimeSeconds = durationSeconds > 0 ? durationSeconds : this.own.durationSeconds;
        return (isSameStack ? Math.min(lifetimeSeconds, this.own.durationSeconds) : lifetimeSeconds) * 1000;
    }
}

/**
 * Compares the organisation, project and stack of two holders. The owner in the Lease's operation annotation is not
 * used, because a previous holder may have written it.
 */
function isOfSameStack(one: string, other: string): boolean {
    return stackOf(one) === stackOf(other);
}

function stackOf(holder: string): string {
    return partsOf(ownerOfHolder(holder)).stack;
}
