import type { LeaseObject } from "../adapters/kube";
import { areInSameStack } from "../model/program/owner";
import { isHeldByThisProcess, ownerOfHolder } from "./leases";
import type { LockClock } from "./timing";

interface Observation {
    readonly version: string;
    readonly firstSeenAt: number;
    readonly wasRenewed: boolean;
}

/**
 * When this process first saw the current version of each Lease of an earlier run of its stack, by Lease UID. All
 * observers share it, so that a retry after a kill waits once for the Leases of the killed run, not once per lock.
 */
const earlierRunSightings = new WeakMap<LockClock, Map<string, Omit<Observation, "wasRenewed">>>();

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
        private readonly options: ObserverOptions,
    ) {}

    /** Also records the observation that the other methods use. A Lease is never stale when this process first sees it. */
    isStale(lease: LeaseObject): boolean {
        const version = `${lease.uid} ${lease.holder} ${lease.renewTime}`;
        const previous = this.observations.get(lease.name);
        const isUnchanged = previous?.version === version;
        const firstSeenAt = isUnchanged ? previous.firstSeenAt : this.firstSighting(lease, version);
        this.observations.set(lease.name, {
            version,
            firstSeenAt,
            wasRenewed: previous !== undefined && (previous.wasRenewed || !isUnchanged),
        });
        return this.clock.monotonic() - firstSeenAt >= this.effectiveDurationMs(lease);
    }

    /** A stale Lease may be taken over if it belongs to the same stack, or if `lock.adoptStale` is set. */
    mayTakeOver({ holder }: LeaseObject): boolean {
        return this.options.adoptStale || belongToSameStack(holder, this.options.holder);
    }

    /** True once a renewal has been observed. */
    isRenewed({ name }: LeaseObject): boolean {
        return this.observations.get(name)?.wasRenewed === true;
    }

    /** Milliseconds since the Lease's current version was first observed. */
    unchangedForMs({ name }: LeaseObject): number {
        const firstSeenAt = this.observations.get(name)?.firstSeenAt;
        return firstSeenAt === undefined ? 0 : this.clock.monotonic() - firstSeenAt;
    }

    /**
     * The monotonic time at which an abandoned Lease becomes stale. Undefined until the Lease has been unchanged for
     * the default duration, because its holder may just be between renewals.
     */
    expiryIfAbandoned(lease: LeaseObject): number | undefined {
        const firstSeenAt = this.observations.get(lease.name)?.firstSeenAt;
        const isAbandoned =
            firstSeenAt !== undefined && this.clock.monotonic() - firstSeenAt > this.options.durationSeconds * 1000;
        return isAbandoned ? firstSeenAt + this.effectiveDurationMs(lease) : undefined;
    }

    /** Restarts all expiry timers after an API outage, during which no holder could renew. */
    resetExpiryTimers(): void {
        this.observations.clear();
        earlierRunSightings.delete(this.clock);
    }

    private firstSighting(lease: LeaseObject, version: string): number {
        const now = this.clock.monotonic();
        if (isHeldByThisProcess(lease) || !belongToSameStack(lease.holder, this.options.holder)) return now;
        const sightings = earlierRunSightings.getOrInsert(this.clock, new Map());
        const earlier = sightings.get(lease.uid);
        if (earlier?.version === version) return earlier.firstSeenAt;
        sightings.set(lease.uid, { version, firstSeenAt: now });
        return now;
    }

    private effectiveDurationMs({ holder, durationSeconds }: LeaseObject): number {
        const isSameStack = belongToSameStack(holder, this.options.holder);
        // A Lease without a duration gets the default, rather than counting as expired.
        const lifetimeSeconds = durationSeconds > 0 ? durationSeconds : this.options.durationSeconds;
        return (isSameStack ? Math.min(lifetimeSeconds, this.options.durationSeconds) : lifetimeSeconds) * 1000;
    }
}

/**
 * Compares the organisation, project and stack of two holders. The owner in the Lease's operation annotation is not
 * used, because a previous holder may have written it.
 */
function belongToSameStack(holder: string, otherHolder: string): boolean {
    return areInSameStack(ownerOfHolder(holder), ownerOfHolder(otherHolder));
}
