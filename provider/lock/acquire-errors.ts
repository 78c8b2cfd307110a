import type { LeaseObject } from "../adapters/kube";
import { adviceText, LockError, type MkeError, reasonOf } from "../basics/errors";
import { withTimeoutInputAdvice } from "../basics/timeout-advice";
import type { Log } from "../basics/log";
import { logThrottle } from "../basics/progress";
import { formatCount, shortList } from "../basics/text";
import { LOCK_NAMESPACE, HELD_FROM_ANNOTATION } from "./leases";
import type { LockClock } from "./timing";

const STAGE = "waiting for the lock";

/** Another operation holds a conflicting Lease. */
export interface BlockedByLease {
    readonly blocker: LeaseObject;
    /** The Lease has expired, but this stack may not take it over. */
    readonly isStale: boolean;
    /** Milliseconds for which no renewal was observed. */
    readonly unchangedForMs: number;
}

/**
 * The lock for taking a worker out of service is denied because its pool has reached `maxUnavailable`. The listed nodes
 * are unavailable although no operation is changing them, for example because they crashed.
 */
export interface PoolLimitReached {
    readonly unavailableNodes: readonly string[];
}

/** The named Lease is free, but another client modified it before every attempt to take it. */
export interface LeaseContention {
    readonly contestedLease: string;
}

/** Why an attempt to take the lock failed. */
export type AcquireFailure = BlockedByLease | PoolLimitReached | LeaseContention | { readonly failure: MkeError };

/** Returns a function that logs the reason for the wait: immediately, then at growing intervals. */
export function createWaitLogger(log: Log, name: string, clock: LockClock): (attempt: AcquireFailure) => void {
    const isLogDue = logThrottle(() => clock.monotonic());
    return (attempt) => {
        if (isLogDue()) log.line(`waiting for the lock ${name}: ${describeAcquireFailure(attempt, clock)}`);
    };
}

function describeAcquireFailure(attempt: AcquireFailure, clock: LockClock): string {
    if ("failure" in attempt) return reasonOf(attempt.failure);
    if ("contestedLease" in attempt) return describeContention(attempt);
    return "unavailableNodes" in attempt
        ? describeUnavailableNodes(attempt)
        : describeHolder(attempt.blocker, clock.wall());
}

const TIMEOUT_INPUT = "timeouts.lock";

/** The error for a wait that has timed out. */
export function acquireTimeoutError(attempt: AcquireFailure, timeoutSeconds: number, clock: LockClock): MkeError {
    // An error with a known cause needs a repair, so do not advise a longer timeout.
    if ("failure" in attempt)
        return attempt.failure.concern ? attempt.failure : withTimeoutInputAdvice(attempt.failure, TIMEOUT_INPUT);
    if ("contestedLease" in attempt)
        return withTimeoutInputAdvice(contentionError(attempt, timeoutSeconds), TIMEOUT_INPUT);
    return "unavailableNodes" in attempt
        ? withTimeoutInputAdvice(poolLimitError(attempt, timeoutSeconds), TIMEOUT_INPUT)
        : lockHeldError(attempt, timeoutSeconds, clock);
}

function contentionError(attempt: LeaseContention, timeoutSeconds: number): LockError {
    return new LockError({
        stage: STAGE,
        what: `${describeContention(attempt)} (${describeWait(timeoutSeconds)})`,
        advice: `Identify that client: \`kubectl -n ${LOCK_NAMESPACE} get lease ${attempt.contestedLease} --watch -o yaml\`.`,
        topic: "lock-held",
    });
}

function describeContention({ contestedLease }: LeaseContention): string {
    return `${contestedLease} has no holder, but another client modifies it before every attempt to acquire it`;
}

function poolLimitError(attempt: PoolLimitReached, timeoutSeconds: number): LockError {
    return new LockError({
        stage: STAGE,
        what: `${describeUnavailableNodes(attempt)} (${describeWait(timeoutSeconds)})`,
        advice: adviceText([
            "Restore the unavailable nodes (`pulumi refresh`, then `pulumi up`, if Pulumi manages them), or " +
                "remove them.",
            "If they belong to another stack, you can also raise `maxUnavailable` on the pool's nodes that the " +
                "program keeps.",
        ]),
        topic: "lock-held",
    });
}

function describeUnavailableNodes({ unavailableNodes }: PoolLimitReached): string {
    return `${formatCount(unavailableNodes.length, "node")} of the pool already unavailable, NotReady or cordoned: ${shortList(unavailableNodes)}`;
}

/** The error for a held lock, with its holder, its age, whether it is stale, and how to proceed. */
export function lockHeldError(
    { blocker, isStale, unchangedForMs }: BlockedByLease,
    timeoutSeconds: number,
    clock: LockClock,
): LockError {
    const staleEvidence = `it is stale: not renewed in the ${Math.round(unchangedForMs / 1000)} s that it was watched`;
    const deleteCommand = `\`kubectl -n ${blocker.namespace} delete lease ${blocker.name}\``;
    return new LockError({
        stage: STAGE,
        what: `${blocker.name} is held by ${blocker.holder} (${isStale ? "stale" : describeWait(timeoutSeconds)})`,
        evidence: [`held ${describeTenure(blocker, clock.wall())}`, ...(isStale ? [staleEvidence] : [])],
        advice: isStale
            ? [
                  "If that operation is definitely no longer running, set `lock.adoptStale: true` and run again.",
                  `Or, in the same case, run ${deleteCommand}.`,
              ]
            : [
                  "Wait for that operation, or raise `timeouts.lock`.",
                  `Only if it is definitely no longer running: ${deleteCommand}.`,
              ],
        timeoutsToRaise: isStale ? [] : [TIMEOUT_INPUT],
        topic: "lock-held",
    });
}

function describeWait(timeoutSeconds: number): string {
    return timeoutSeconds === 0 ? "did not wait" : `gave up after ${timeoutSeconds} s`;
}

function describeHolder(lease: LeaseObject, now: number): string {
    return `${lease.name} is held by ${lease.holder} ${describeTenure(lease, now)}`;
}

function describeTenure(lease: LeaseObject, now: number): string {
    const holderLocation = lease.annotations[HELD_FROM_ANNOTATION];
    return (
        (holderLocation === undefined ? "" : `from ${holderLocation}, `) +
        `for ${ageInSeconds(lease.acquireTime, now)} s, last renewed ${ageInSeconds(lease.renewTime, now)} s ago; ` +
        `it expires ${lease.durationSeconds} s after its last renewal`
    );
}

/** Whole seconds from a Lease's timestamp until `now`. */
export function ageInSeconds(time: string, now: number): number {
    return Math.max(0, Math.round((now - Date.parse(time)) / 1000));
}
