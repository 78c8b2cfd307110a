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
    roomFor,
    takenOver,
} from "./leases";
import { LeaseObserver } from "./observer";
import type { RecordSubject } from "./records";
import { announcer, type Blocked, type Hindrance, lockHeld, type Missing, notTaken } from "./refusal";
import { type LockTiming, momentOf } from "./timing";
import { awayWithoutTurn, isTurn } from "./turns";

/**
 * An API server that answers nothing for so long may have been removed while we queued; the caller looks for another one.
 * The loss of an etcd leader takes 7 s (observed.md 4).
 */
const API_PATIENCE = 15_000;
/** Whoever finds the Lease changed under its hands each time pauses as for any other hindrance. */
const TRIES_AT_ONCE = 5;

export interface Acquisition {
    readonly kube: () => Kube;
    readonly kind: LockKind;
    readonly holder: string;
    /** Whose unfinished operation the holder asks for. */
    readonly about: RecordSubject;
    readonly timeoutSeconds: number;
    /** Stale Leases of other stacks are taken over too. */
    readonly adoptStale: boolean;
    readonly log: Log;
    readonly timing: LockTiming;
    readonly proceed?: () => void;
}

type Attempt = { readonly held: HeldLease } | Hindrance;

/** Of each way into a cluster, known by its client: one list, begun after all of them asked, serves many operations of this process. */
const listings = new WeakMap<Kube, Rounds<void, readonly LeaseObject[]>>();

function allLocks(kube: Kube): Promise<readonly LeaseObject[]> {
    const listing = listings.get(kube) ?? new Rounds(() => kube.leases(LOCK_NAMESPACE, LOCK_SELECTOR));
    listings.set(kube, listing);
    return listing.ask();
}

/**
 * Takes the Lease: takes our own, then looks at the others, and gives ours back when one of them is in the way. Whoever
 * comes second always sees the first, so two never hold both.
 */
export async function acquire(acquisition: Acquisition): Promise<HeldLease> {
    const { timing, timeoutSeconds, holder, adoptStale } = acquisition;
    const { clock, durationSeconds } = timing;
    const observer = new LeaseObserver(clock, { holder, durationSeconds, adoptStale });
    const announce = announcer(acquisition.log, nameOf(acquisition.kind), clock);
    let end = clock.monotonic() + timeoutSeconds * 1000;
    let answered = clock.monotonic();
    for (;;) {
        await requireEngine("taking the lock");
        acquisition.proceed?.();
        const attempt = await attemptOnce(acquisition, observer);
        if ("held" in attempt) return attempt.held;
        const now = clock.monotonic();
        if (!("failure" in attempt)) answered = now;
        // Operations of this process wait for each other without a limit, and for others from then on.
        if ("blocker" in attempt && isHeldHere(attempt.blocker)) end = now + timeoutSeconds * 1000;
        // Nobody renews it, and nobody may take it: to wait longer is of no use.
        if ("blocker" in attempt && attempt.stale) throw lockHeld(attempt, timeoutSeconds, clock);
        const left = Math.min(patienceWith(attempt, observer, end), answered + API_PATIENCE) - now;
        if (left <= 0) throw notTaken(attempt, timeoutSeconds, clock);
        announce(attempt);
        await clock.sleep(Math.min(left, timing.pollEvery * (1 + Math.random())));
    }
}

/** A Lease that may be taken over is waited out to its end, also beyond the time limit: only so does it ever free. */
function patienceWith(attempt: Attempt, observer: LeaseObserver, end: number): number {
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
    const before = await survey(acquisition, observer);
    if (!("name" in before)) return before;
    const taken = await take(acquisition, observer, before.name);
    if (!("held" in taken)) return taken;
    try {
        const after = await survey(acquisition, observer);
        if ("name" in after) return taken;
        await taken.held.release(false);
        return after;
    } catch (error) {
        await taken.held.release(false);
        throw error;
    }
}

/** What keeps us from taking the lock; else the name of the Lease to take. */
async function survey(
    { kube, kind, holder, log }: Acquisition,
    observer: LeaseObserver,
): Promise<Blocked | Missing | { readonly name: string }> {
    const leases = await allLocks(kube());
    // every one is looked at, so that all of them age together
    const stale = new Set(leases.filter((lease) => observer.isStale(lease) && !isHeldHere(lease)));
    const others = leases.filter((lease) => lease.holder !== holder && conflicts(kind, lease));
    const inUse: LeaseObject[] = [];
    for (const lease of others) {
        const isOurs = stale.has(lease) && observer.mayAdopt(lease);
        if (isOurs && (await fence(kube(), lease, log))) continue;
        // Its holder woke up, or another operation of this stack was faster and holds it now: one that lives.
        if (isOurs) stale.delete(lease);
        inUse.push(lease);
    }
    const room = roomFor(kind);
    const missing = isTurn(kind) ? await awayWithoutTurn(kind, inUse) : [];
    if (inUse.length + missing.length <= room) return { name: leaseToTake(kind, inUse) };
    const dead = inUse.filter((lease) => stale.has(lease));
    const living = inUse.find((lease) => !stale.has(lease));
    // One that lives will make room some day, unless the dead alone take all there is.
    const isStale = dead.length > room;
    const blocker = isStale ? dead[0] : living;
    return blocker === undefined ? { missing } : blockedBy(blocker, isStale, observer);
}

/**
 * Takes a stale Lease from its holder before we do what it forbids: should that one wake up, it finds that its lock is gone.
 * False: it was changed meanwhile.
 */
async function fence(kube: Kube, lease: LeaseObject, log: Log): Promise<boolean> {
    const done = (await kube.replaceLease({ ...lease, holder: "" })) !== undefined;
    if (done) log.line(`took the lock ${lease.name} from ${lease.holder}, which no longer renews it`, "quiet");
    return done;
}

async function take(acquisition: Acquisition, observer: LeaseObserver, name: string): Promise<Attempt> {
    const { kube, holder, about, timing, log } = acquisition;
    for (let tries = 0; tries < TRIES_AT_ONCE; tries += 1) {
        const moment = momentOf(timing.clock);
        const hold = (lease: LeaseObject) => ({ held: new HeldLease(kube, lease, moment, about, timing, log) });
        const created = await kube().createLease(newLease(name, holder, timing.durationSeconds, acquisition.kind));
        if (created !== undefined) return hold(created);
        const existing = await kube().lease(LOCK_NAMESPACE, name);
        if (existing === undefined) continue;
        if (existing.holder === holder) return hold(existing);
        const taken = await takeOver(acquisition, existing, observer);
        if (taken === "blocked") return blockedBy(existing, observer.isStale(existing), observer);
        // undefined: somebody was faster; look again who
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
