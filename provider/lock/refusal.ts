import type { LeaseObject } from "../adapters/kube";
import { LockError, type MkeError, reasonOf } from "../basics/errors";
import { withTimeoutInputAdvice } from "../basics/time-limit";
import type { Log } from "../basics/log";
import { logThrottle } from "../basics/progress";
import { counted, shortList } from "../basics/text";
import { LOCK_NAMESPACE, HELD_FROM_ANNOTATION } from "./leases";
import type { LockClock } from "./timing";

const STAGE = "waiting for the lock";

/** Another operation holds a conflicting Lease. */
export interface Blocked {
    readonly blocker: LeaseObject;
    /** The Lease has expired, but this stack may not take it over. */
    readonly stale: boolean;
    /** Milliseconds for which no renewal was observed. */
    readonly unchangedFor: number;
}

/** The pool has reached `maxUnavailable` because of these nodes, which no operation is changing. */
export interface Missing {
    readonly missing: readonly string[];
}

/** The named Lease is free, but another client modified it before every attempt to take it. */
export interface Contested {
    readonly contested: string;
}

/** Why an attempt to take the lock failed. */
export type AcquireFailure = Blocked | Missing | Contested | { readonly failure: MkeError };

/** Returns a function that logs the reason for the wait: immediately, then at growing intervals. */
export function waitLogger(log: Log, name: string, clock: LockClock): (attempt: AcquireFailure) => void {
    const isLogDue = logThrottle(() => clock.monotonic());
    return (attempt) => {
        if (isLogDue()) log.line(`waiting for the lock ${name}: ${describeAcquireFailure(attempt, clock)}`);
    };
}

function describeAcquireFailure(attempt: AcquireFailure, clock: LockClock): string {
    if ("failure" in attempt) return reasonOf(attempt.failure);
    if ("contested" in attempt) return describeContention(attempt);
    return "missing" in attempt ? describeMissing(attempt) : describeHolder(attempt.blocker, clock.wall());
}

const TIMEOUT_INPUT = "timeouts.lock";

/** The error for a wait that has timed out. */
export function acquireTimeoutError(attempt: AcquireFailure, timeoutSeconds: number, clock: LockClock): MkeError {
    // An error that links to a runbook section (`topic`) needs the repair described there, so do not advise a longer
    // timeout.
    if ("failure" in attempt)
        return attempt.failure.topic ? attempt.failure : withTimeoutInputAdvice(attempt.failure, TIMEOUT_INPUT);
    if ("contested" in attempt) return withTimeoutInputAdvice(contentionError(attempt, timeoutSeconds), TIMEOUT_INPUT);
    return "missing" in attempt
        ? withTimeoutInputAdvice(poolFull(attempt, timeoutSeconds), TIMEOUT_INPUT)
        : lockHeld(attempt, timeoutSeconds, clock);
}

function contentionError(attempt: Contested, timeoutSeconds: number): LockError {
    return new LockError({
        stage: STAGE,
        what: `${describeContention(attempt)} (${waitedFor(timeoutSeconds)})`,
        advice: `Identify that client: \`kubectl -n ${LOCK_NAMESPACE} get lease ${attempt.contested} --watch -o yaml\`.`,
        topic: "lock-held",
    });
}

function describeContention({ contested }: Contested): string {
    return `${contested} has no holder, but another client modifies it before every attempt to acquire it`;
}

function poolFull(attempt: Missing, timeoutSeconds: number): LockError {
    return new LockError({
        stage: STAGE,
        what: `${describeMissing(attempt)} (${waitedFor(timeoutSeconds)})`,
        advice:
            "Restore the unavailable nodes (`pulumi refresh`, then `pulumi up`, if Pulumi manages them), or raise " +
            "`maxUnavailable` in a separate `pulumi up`.",
        topic: "lock-held",
    });
}

function describeMissing({ missing }: Missing): string {
    return `${counted(missing.length, "node")} of the pool already unavailable, NotReady or cordoned: ${shortList(missing)}`;
}

/** The error for a held lock, with its holder, its age, whether it is stale, and how to proceed. */
export function lockHeld(
    { blocker, stale, unchangedFor }: Blocked,
    timeoutSeconds: number,
    clock: LockClock,
): LockError {
    const who = describeHolder(blocker, clock.wall());
    const watched = `not renewed in the ${Math.round(unchangedFor / 1000)} s that it was watched`;
    const remove = `\`kubectl -n ${blocker.namespace} delete lease ${blocker.name}\``;
    return new LockError({
        stage: STAGE,
        what: stale ? `${who}; it is stale: ${watched}` : `${who} (${waitedFor(timeoutSeconds)})`,
        advice: stale
            ? `If that operation is definitely no longer running, set \`lock.adoptStale: true\` and run again, or ${remove}.`
            : `Wait for that operation, or raise \`timeouts.lock\`. Only if it is definitely no longer running: ${remove}.`,
        topic: "lock-held",
    });
}

function waitedFor(timeoutSeconds: number): string {
    return timeoutSeconds === 0 ? "did not wait" : `gave up after ${timeoutSeconds} s`;
}

function describeHolder(lease: LeaseObject, now: number): string {
    const place = lease.annotations[HELD_FROM_ANNOTATION];
    return (
        `${lease.name} is held by ${lease.holder}${place === undefined ? "" : ` (${place})`} ` +
        `for ${age(lease.acquireTime, now)} s, last renewed ${age(lease.renewTime, now)} s ago; ` +
        `it expires ${lease.durationSeconds} s after its last renewal`
    );
}

/** Whole seconds from a Lease's timestamp until `now`. */
export function age(time: string, now: number): number {
    return Math.max(0, Math.round((now - Date.parse(time)) / 1000));
}
