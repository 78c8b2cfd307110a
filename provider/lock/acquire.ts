import type { Kube, LeaseObject } from "../adapters/kube";
import { microTime } from "../adapters/kube/parse";
import { requireEngine } from "../basics/engine";
import { MkeError } from "../basics/errors";
import type { Log } from "../basics/log";
import { Rounds } from "../basics/rounds";
import { HeldLease } from "./held";
import {
    conflicts,
    isFree,
    isHeldHere,
    leaseToTake,
    LOCK_NAMESPACE,
    LOCK_SELECTOR,
    type LockKind,
    nameOf,
    newLease,
    allowedConflictsFor,
    takenOver,
} from "./leases";
import { LeaseObserver } from "./observer";
import type { RecordSubject } from "./records";
import { waitLogger, type Blocked, type AcquireFailure, lockHeld, type Missing, acquireTimeoutError } from "./refusal";
import { type LockTiming, currentInstant } from "./timing";
import { unavailableWithoutSlot, isTurn } from "./turns";

/**
 * If the API does not respond for this long, acquisition fails so that the caller can connect through another
 * controller: the current controller may have been removed during the wait. The limit exceeds the 7 s that etcd needs
 * to replace a leader (observed.md 4).
 */
const API_TIMEOUT = 15_000;
/** How many times to try without pausing when writes to the Lease conflict. Normal polling resumes after that. */
const IMMEDIATE_ATTEMPTS = 5;

export interface Acquisition {
    readonly kube: () => Kube;
    readonly kind: LockKind;
    readonly holder: string;
    /** The resource and host to look up in the Lease's annotations, which record unfinished operations. */
    readonly about: RecordSubject;
    readonly timeoutSeconds: number;
    /** Stale Leases of other stacks are taken over too. */
    readonly adoptStale: boolean;
    readonly log: Log;
    readonly timing: LockTiming;
    /** Called before each attempt. It throws if the lock is no longer wanted. */
    readonly proceed?: () => void;
}

type Attempt = { readonly held: HeldLease } | AcquireFailure;

/**
 * Concurrent operations that use the same client share one request to list the Leases. A request is sent only after all
 * of its callers have asked for it, so no caller gets a list that predates its call.
 */
const listings = new WeakMap<Kube, Rounds<void, readonly LeaseObject[]>>();

function allLocks(kube: Kube): Promise<readonly LeaseObject[]> {
    const listing = listings.get(kube) ?? new Rounds(() => kube.leases(LOCK_NAMESPACE, LOCK_SELECTOR));
    listings.set(kube, listing);
    return listing.ask();
}

/**
 * Takes the Lease, then lists the other Leases and releases its own again if one of them conflicts. The later of two
 * contenders always sees the earlier, so they never both proceed. Some lock kinds (`isTurn`) are semaphores that limit
 * concurrent drains or unavailable nodes; each holder takes one slot.
 */
export async function acquire(acquisition: Acquisition): Promise<HeldLease> {
    const { timing, timeoutSeconds, holder, adoptStale } = acquisition;
    const { clock, durationSeconds } = timing;
    const observer = new LeaseObserver(clock, { holder, durationSeconds, adoptStale });
    const announce = waitLogger(acquisition.log, nameOf(acquisition.kind), clock);
    let end = clock.monotonic() + timeoutSeconds * 1000;
    let respondedAt = clock.monotonic();
    for (;;) {
        await requireEngine("taking the lock");
        acquisition.proceed?.();
        const attempt = await attemptOnce(acquisition, observer);
        if ("held" in attempt) return attempt.held;
        const now = clock.monotonic();
        if (!("failure" in attempt)) respondedAt = now;
        // The timeout limits only waits for other processes. Restart it while this process holds the blocking Lease.
        if ("blocker" in attempt && isHeldHere(attempt.blocker)) end = now + timeoutSeconds * 1000;
        // Waiting is pointless: the Lease is not being renewed, and this stack may not take it over.
        if ("blocker" in attempt && attempt.stale) throw lockHeld(attempt, timeoutSeconds, clock);
        const remainingMs = Math.min(waitLimit(attempt, observer, end), respondedAt + API_TIMEOUT) - now;
        if (remainingMs <= 0) throw acquireTimeoutError(attempt, timeoutSeconds, clock);
        announce(attempt);
        await clock.sleep(Math.min(remainingMs, timing.pollEvery * (1 + Math.random())));
    }
}

/**
 * Returns the time at which to stop waiting. If the blocking Lease is abandoned and may be taken over, the wait lasts
 * until it expires, even past the timeout. Otherwise, a short timeout would prevent every run from freeing it.
 */
function waitLimit(attempt: Attempt, observer: LeaseObserver, end: number): number {
    if (!("blocker" in attempt)) return end;
    if (isHeldHere(attempt.blocker)) return Infinity;
    if (!observer.mayAdopt(attempt.blocker)) return end;
    return Math.max(end, observer.endOf(attempt.blocker) ?? end);
}

async function attemptOnce(acquisition: Acquisition, observer: LeaseObserver): Promise<Attempt> {
    try {
        return await attempt(acquisition, observer);
    } catch (error) {
        if (!(error instanceof MkeError && error.retryable)) throw error;
        observer.interrupted();
        return { failure: error };
    }
}

async function attempt(acquisition: Acquisition, observer: LeaseObserver): Promise<Attempt> {
    const before = await checkConflicts(acquisition, observer, { isFinal: false });
    if (!("name" in before)) return before;
    const taken = await take(acquisition, observer, before.name);
    if (!("held" in taken)) return taken;
    try {
        const after = await checkConflicts(acquisition, observer, { isFinal: true });
        if ("name" in after) return taken;
        await taken.held.release(false);
        return after;
    } catch (error) {
        await taken.held.release(false);
        throw error;
    }
}

/**
 * Returns what blocks the lock, or else the name of the Lease to take. `isFinal` is true for the second check, which
 * runs after the Lease was taken.
 */
async function checkConflicts(
    { kube, kind, holder, log }: Acquisition,
    observer: LeaseObserver,
    { isFinal }: { readonly isFinal: boolean },
): Promise<Blocked | Missing | { readonly name: string }> {
    const leases = await allLocks(kube());
    // Observe every Lease, so that their expiry timers run concurrently.
    const stale = new Set(leases.filter((lease) => observer.isStale(lease) && !isHeldHere(lease)));
    const others = leases.filter((lease) => lease.holder !== holder && conflicts(kind, lease));
    const inUse: LeaseObject[] = [];
    for (const lease of others) {
        const mayTakeOver = stale.has(lease) && observer.mayAdopt(lease);
        if (mayTakeOver && (await fence(kube(), lease, log))) continue;
        // The Lease is live again: its holder has resumed, or another operation of this stack took it first.
        if (mayTakeOver) stale.delete(lease);
        inUse.push(lease);
    }
    const allowedOthers = allowedConflictsFor(kind);
    const missing = isTurn(kind) ? await unavailableWithoutSlot(kind, inUse, isFinal) : [];
    if (inUse.length + missing.length <= allowedOthers) return { name: leaseToTake(kind, inUse) };
    const staleLeases = inUse.filter((lease) => stale.has(lease));
    const liveLease = inUse.find((lease) => !stale.has(lease));
    // A live holder will eventually free a slot, unless stale Leases alone fill all slots.
    const isStale = staleLeases.length > allowedOthers;
    const blocker = isStale ? staleLeases[0] : liveLease;
    return blocker === undefined ? { missing } : blockedBy(blocker, isStale, observer);
}

/**
 * Clears the holder of a stale, conflicting Lease, so that the holder finds its lock gone if it resumes. Returns false
 * if the Lease has changed meanwhile.
 */
async function fence(kube: Kube, lease: LeaseObject, log: Log): Promise<boolean> {
    const isCleared = (await kube.replaceLease({ ...lease, holder: "" })) !== undefined;
    if (isCleared) log.line(`took the lock ${lease.name} from ${lease.holder}, which no longer renews it`, "quiet");
    return isCleared;
}

async function take(acquisition: Acquisition, observer: LeaseObserver, name: string): Promise<Attempt> {
    const { kube, holder, about, timing, log } = acquisition;
    for (let tries = 0; tries < IMMEDIATE_ATTEMPTS; tries += 1) {
        const moment = currentInstant(timing.clock);
        const hold = (lease: LeaseObject) => ({ held: new HeldLease(kube, lease, moment, about, timing, log) });
        const created = await kube().createLease(newLease(name, holder, timing.durationSeconds, acquisition.kind));
        if (created !== undefined) return hold(created);
        const existing = await kube().lease(LOCK_NAMESPACE, name);
        if (existing === undefined) continue;
        if (existing.holder === holder) return hold(existing);
        const taken = await takeOver(acquisition, existing, observer);
        if (taken === "blocked") return blockedBy(existing, observer.isStale(existing), observer);
        // Undefined means that another client wrote first, so read the Lease again.
        if (taken !== undefined) return hold(taken);
    }
    return { contested: name };
}

async function takeOver(
    { kube, holder, timing, log, kind }: Acquisition,
    lease: LeaseObject,
    observer: LeaseObserver,
): Promise<LeaseObject | undefined | "blocked"> {
    const wasHeld = !isFree(lease);
    if (wasHeld && !(observer.isStale(lease) && observer.mayAdopt(lease))) return "blocked";
    const now = microTime(new Date(timing.clock.wall()));
    const taken = await kube().replaceLease(
        takenOver(lease, { holder, durationSeconds: timing.durationSeconds, kind }, now),
    );
    if (wasHeld && taken !== undefined) {
        log.line(`took over the lock ${lease.name} of ${lease.holder}, which no longer renews it`, "quiet");
    }
    return taken;
}

function blockedBy(blocker: LeaseObject, stale: boolean, observer: LeaseObserver): Blocked {
    return { blocker, stale, unchangedFor: observer.unchangedFor(blocker) };
}
