import type { LeaseObject } from "../adapters/kube";
import { LockError, type MkeError, reasonOf } from "../basics/errors";
import { namingInput } from "../basics/time-limit";
import type { Log } from "../basics/log";
import { seldom } from "../basics/progress";
import { counted, shortList } from "../basics/text";
import { LOCK_NAMESPACE, PLACE_ANNOTATION } from "./leases";
import type { LockClock } from "./timing";

const STAGE = "waiting for the lock";

/** Somebody else holds what we want. */
export interface Blocked {
    readonly blocker: LeaseObject;
    /** It was seen unchanged for its whole life, and is not ours to take over. */
    readonly stale: boolean;
    /** Milliseconds that it was watched without a renewal. */
    readonly unchangedFor: number;
}

/** No more nodes of the pool may be away, and on these nobody is at work. */
export interface Missing {
    readonly missing: readonly string[];
}

/** Nobody holds the Lease of that name, and each time somebody else changed it first. */
export interface Contested {
    readonly contested: string;
}

/** Why the lock is not ours yet. */
export type Hindrance = Blocked | Missing | Contested | { readonly failure: MkeError };

/** Says who holds it: at once, then more and more seldom. */
export function announcer(log: Log, name: string, clock: LockClock): (attempt: Hindrance) => void {
    const isTime = seldom(() => clock.monotonic());
    return (attempt) => {
        if (isTime()) log.line(`waiting for the lock ${name}: ${inWords(attempt, clock)}`);
    };
}

function inWords(attempt: Hindrance, clock: LockClock): string {
    if ("failure" in attempt) return reasonOf(attempt.failure);
    if ("contested" in attempt) return describeContest(attempt);
    return "missing" in attempt ? describeMissing(attempt) : describeHolder(attempt.blocker, clock.wall());
}

const LIMIT = "timeouts.lock";

/** The error where it was waited for long enough. */
export function notTaken(attempt: Hindrance, timeoutSeconds: number, clock: LockClock): MkeError {
    // A failure with a runbook topic needs that repair, not more time.
    if ("failure" in attempt) return attempt.failure.topic ? attempt.failure : namingInput(attempt.failure, LIMIT);
    if ("contested" in attempt) return namingInput(contestLost(attempt, timeoutSeconds), LIMIT);
    return "missing" in attempt
        ? namingInput(poolFull(attempt, timeoutSeconds), LIMIT)
        : lockHeld(attempt, timeoutSeconds, clock);
}

function contestLost(attempt: Contested, timeoutSeconds: number): LockError {
    return new LockError({
        stage: STAGE,
        what: `${describeContest(attempt)} (${waitedFor(timeoutSeconds)})`,
        advice: `Identify that client: \`kubectl -n ${LOCK_NAMESPACE} get lease ${attempt.contested} --watch -o yaml\`.`,
        topic: "lock-held",
    });
}

function describeContest({ contested }: Contested): string {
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

/** Names holder, age, whether it still lives, and the ways out. */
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
    const place = lease.annotations[PLACE_ANNOTATION];
    return (
        `${lease.name} is held by ${lease.holder}${place === undefined ? "" : ` (${place})`} ` +
        `for ${age(lease.acquireTime, now)} s, last renewed ${age(lease.renewTime, now)} s ago; ` +
        `it expires ${lease.durationSeconds} s after its last renewal`
    );
}

/** Whole seconds from that time of a Lease until `now`. */
export function age(time: string, now: number): number {
    return Math.max(0, Math.round((now - Date.parse(time)) / 1000));
}
