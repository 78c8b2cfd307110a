/**
 * Acquires the locks that keep operations from interfering with each other, even across Pulumi processes. Each lock is
 * a Kubernetes Lease. A lock covers the control plane, one node, or one slot of a semaphore. The semaphores limit how
 * many nodes drain at once, and how many workers of a pool are unavailable.
 *
 * Different Leases can conflict. For example, worker w1 cannot be locked while another process holds the control plane
 * lock (see `conflictsWithLease`). Kubernetes cannot update several Leases atomically, so an attempt checks for
 * conflicts, takes its Lease, and checks again. If the second check finds a conflict, the attempt releases its Lease.
 * The later of two contenders always sees the earlier contender's Lease, so they never both proceed.
 *
 * A Lease is "stale" once this process has watched it go unrenewed for its whole duration. A stale Lease may be taken
 * over if its holder belongs to the same Pulumi stack, or if `adoptStale` is set.
 */
import type { Kube, LeaseObject } from "../adapters/kube";
import { formatMicroTime } from "../adapters/kube/parse";
import { requireEngine } from "../basics/engine";
import { MAY_PASS, recover } from "../basics/errors";
import type { Log } from "../basics/log";
import { ReadBatcher } from "../basics/read-batcher";
import { HeldLease } from "./held-lease";
import {
    conflictsWithLease,
    isFree,
    isHeldByThisProcess,
    chooseLeaseName,
    LOCK_NAMESPACE,
    LOCK_SELECTOR,
    type LockKind,
    describeLock,
    newLease,
    allowedConflictsFor,
    withNewHolder,
} from "./leases";
import { LeaseObserver } from "./observer";
import type { RecordSubject } from "./records";
import {
    createWaitLogger,
    type BlockedByLease,
    type AcquireFailure,
    lockHeldError,
    type PoolLimitReached,
    acquireTimeoutError,
} from "./acquire-errors";
import { type LockTiming, currentInstant } from "./timing";
import { findUnavailableWithoutSlot, isSemaphoreSlot, isSlotLease } from "./slots";

/**
 * If the API does not respond for this long, acquisition fails so that the caller can connect through another
 * controller: the current controller may have been removed during the wait. The limit exceeds the 7 s that etcd needs
 * to replace a leader (observed.md 4).
 */
const API_TIMEOUT_MS = 15_000;
/** How many times to try without pausing when writes to the Lease conflict. Normal polling resumes after that. */
const IMMEDIATE_ATTEMPTS = 5;

export interface AcquireRequest {
    readonly kube: () => Kube;
    readonly kind: LockKind;
    readonly holder: string;
    /**
     * A Lease's annotations record unfinished operations, so that a later run can resume them. This field names the
     * resource and host whose record the caller needs.
     */
    readonly recordSubject: RecordSubject;
    readonly timeoutSeconds: number;
    /** Stale Leases of other stacks are taken over too. */
    readonly adoptStale: boolean;
    readonly log: Log;
    readonly timing: LockTiming;
    /** Called before each attempt. It throws if the lock is no longer wanted. */
    readonly throwIfCancelled?: () => void;
}

type AttemptResult = { readonly held: HeldLease } | AcquireFailure;

/**
 * Concurrent operations that use the same client share one request to list the Leases. A request is sent only after all
 * of its callers have asked for it, so no caller gets a list that predates its call.
 */
const leaseListBatchers = new WeakMap<Kube, ReadBatcher<void, readonly LeaseObject[]>>();

function listLockLeases(kube: Kube): Promise<readonly LeaseObject[]> {
    const list = (): Promise<readonly LeaseObject[]> => kube.leases(LOCK_NAMESPACE, LOCK_SELECTOR);
    return leaseListBatchers.getOrInsertComputed(kube, () => new ReadBatcher(list)).read();
}

/** Polls until the lock is taken. Throws on a timeout, or if a stale Lease blocks it and may not be taken over. */
export async function acquire(request: AcquireRequest): Promise<HeldLease> {
    const { timing, timeoutSeconds, holder, adoptStale } = request;
    const { clock, durationSeconds } = timing;
    const observer = new LeaseObserver(clock, { holder, durationSeconds, adoptStale });
    const logWait = createWaitLogger(request.log, describeLock(request.kind), clock);
    let timeoutAt = clock.monotonic() + timeoutSeconds * 1000;
    let respondedAt = clock.monotonic();
    for (;;) {
        // Stop if the Pulumi CLI has exited.
        await requireEngine("taking the lock");
        request.throwIfCancelled?.();
        const result = await attemptCatchingRetryable(request, observer);
        if ("held" in result) return result.held;
        const now = clock.monotonic();
        if (!("failure" in result)) respondedAt = now;
        // The timeout limits only waits for other processes. Restart it while this process holds the blocking Lease.
        if ("blocker" in result && isHeldByThisProcess(result.blocker)) timeoutAt = now + timeoutSeconds * 1000;
        // Waiting is pointless: the Lease is not being renewed, and this stack may not take it over.
        if ("blocker" in result && result.isStale) throw lockHeldError(result, timeoutSeconds, clock);
        const waitDeadline = computeWaitDeadline(result, observer, timeoutAt);
        const apiDeadline = respondedAt + API_TIMEOUT_MS;
        const remainingMs = Math.min(waitDeadline, apiDeadline) - now;
        if (remainingMs <= 0) throw acquireTimeoutError(result, timeoutSeconds, clock);
        logWait(result);
        await clock.sleep(Math.min(remainingMs, timing.pollIntervalMs * (1 + Math.random())));
    }
}

/**
 * Returns the time at which to stop waiting. If the blocking Lease is no longer renewed and may be taken over, the wait
 * lasts until the Lease is stale, even past the timeout. Otherwise, with a timeout shorter than the Lease's duration,
 * no run could ever take the Lease over.
 */
function computeWaitDeadline(result: AttemptResult, observer: LeaseObserver, timeoutAt: number): number {
    if (!("blocker" in result)) return timeoutAt;
    if (isHeldByThisProcess(result.blocker)) return Infinity;
    if (!observer.mayTakeOver(result.blocker)) return timeoutAt;
    return Math.max(timeoutAt, observer.expiryIfAbandoned(result.blocker) ?? timeoutAt);
}

async function attemptCatchingRetryable(request: AcquireRequest, observer: LeaseObserver): Promise<AttemptResult> {
    return recover(takeIfNoConflict(request, observer), [...MAY_PASS, "lock"], (failure) => {
        observer.resetExpiryTimers();
        return { failure };
    });
}

async function takeIfNoConflict(request: AcquireRequest, observer: LeaseObserver): Promise<AttemptResult> {
    const initialCheck = await checkConflicts(request, observer, { isFinal: false });
    if (!("leaseToTake" in initialCheck)) return initialCheck;
    const takeResult = await takeLease(request, observer, initialCheck.leaseToTake);
    if (!("held" in takeResult)) return takeResult;
    try {
        // On a conflict or an error, release the Lease with `succeeded` set to `false`, because no operation has run.
        const finalCheck = await checkConflicts(request, observer, { isFinal: true });
        if ("leaseToTake" in finalCheck) return takeResult;
        await takeResult.held.release(false);
        return finalCheck;
    } catch (error) {
        await takeResult.held.release(false);
        throw error;
    }
}

/**
 * Returns what blocks the lock, or else the name of the Lease to take. `isFinal` is true for the second check, which
 * runs after the Lease was taken.
 */
async function checkConflicts(
    { kube, kind, holder, log }: AcquireRequest,
    observer: LeaseObserver,
    { isFinal }: { readonly isFinal: boolean },
): Promise<BlockedByLease | PoolLimitReached | { readonly leaseToTake: string }> {
    const leases = await listLockLeases(kube());
    // `isStale` starts timing a Lease when it first sees it. Call it for every Lease, so that the timers run
    // concurrently.
    const allStaleLeases = new Set(leases.filter((lease) => observer.isStale(lease) && !isHeldByThisProcess(lease)));
    const conflictingLeases = leases.filter((lease) => lease.holder !== holder && conflictsWithLease(kind, lease));
    // After a revert, this stack may never ask for the slots of its killed run again, and other stacks may not take them.
    for (const lease of isFinal && !isSemaphoreSlot(kind) ? leases.filter(isSlotLease) : []) {
        // A free slot records nothing, and would otherwise outlive its node.
        if (isFree(lease)) await kube().deleteLease(LOCK_NAMESPACE, lease.name, lease.resourceVersion);
        else if (allStaleLeases.has(lease) && observer.mayTakeOver(lease)) await fenceStaleHolder(kube(), lease, log);
    }
    const blockingLeases: LeaseObject[] = [];
    for (const lease of conflictingLeases) {
        const mayTakeOver = allStaleLeases.has(lease) && observer.mayTakeOver(lease);
        if (mayTakeOver) {
            const isCleared = await fenceStaleHolder(kube(), lease, log);
            if (isCleared) continue;
            // The Lease is live again: its holder has resumed, or another operation of this stack took it first.
            allStaleLeases.delete(lease);
        }
        blockingLeases.push(lease);
    }
    // A semaphore with n slots tolerates n - 1 other holders. Any other lock tolerates none.
    const allowedConflicts = allowedConflictsFor(kind);
    // A worker that has crashed holds no slot, but still counts against its pool's `maxUnavailable`.
    const unavailableNodes = isSemaphoreSlot(kind)
        ? await findUnavailableWithoutSlot(kind, blockingLeases, isFinal)
        : [];
    if (blockingLeases.length + unavailableNodes.length <= allowedConflicts)
        return { leaseToTake: chooseLeaseName(kind, blockingLeases) };
    const staleLeases = blockingLeases.filter((lease) => allStaleLeases.has(lease));
    const liveLease = blockingLeases.find((lease) => !allStaleLeases.has(lease));
    // A live holder will eventually free a slot, unless stale Leases alone fill all slots.
    const isStale = staleLeases.length > allowedConflicts;
    const blocker = isStale ? staleLeases[0] : liveLease;
    return blocker === undefined ? { unavailableNodes } : toBlockedResult(blocker, isStale, observer);
}

/**
 * Clears the holder of a stale, conflicting Lease, so that the holder finds its lock gone if it resumes. Returns false
 * if the Lease has changed meanwhile.
 */
async function fenceStaleHolder(kube: Kube, lease: LeaseObject, log: Log): Promise<boolean> {
    const isCleared = (await kube.replaceLease({ ...lease, holder: "" })) !== undefined;
    if (isCleared) log.line(`took the lock ${lease.name} from ${lease.holder}, which no longer renews it`, "quiet");
    return isCleared;
}

async function takeLease(request: AcquireRequest, observer: LeaseObserver, name: string): Promise<AttemptResult> {
    const { kube, holder, recordSubject, timing, log } = request;
    for (let tries = 0; tries < IMMEDIATE_ATTEMPTS; tries += 1) {
        const requestedAt = currentInstant(timing.clock);
        const toHeldResult = (lease: LeaseObject) => ({
            held: new HeldLease(kube, lease, requestedAt, recordSubject, timing, log),
        });
        const created = await kube().createLease(newLease(name, holder, timing.durationSeconds, request.kind));
        if (created !== undefined) return toHeldResult(created);
        const existing = await kube().lease(LOCK_NAMESPACE, name);
        if (existing === undefined) continue;
        // An earlier attempt has already taken the Lease, for example with a write whose response was lost.
        if (existing.holder === holder) return toHeldResult(existing);
        const takeoverResult = await takeExistingLease(request, existing, observer);
        if (takeoverResult === "blocked") return toBlockedResult(existing, observer.isStale(existing), observer);
        // Undefined means that another client wrote first, so read the Lease again.
        if (takeoverResult !== undefined) return toHeldResult(takeoverResult);
    }
    return { contestedLease: name };
}

async function takeExistingLease(
    { kube, holder, timing, log, kind }: AcquireRequest,
    lease: LeaseObject,
    observer: LeaseObserver,
): Promise<LeaseObject | undefined | "blocked"> {
    const wasHeld = !isFree(lease);
    if (wasHeld && !(observer.isStale(lease) && observer.mayTakeOver(lease))) return "blocked";
    const now = formatMicroTime(new Date(timing.clock.wall()));
    const updatedLease = await kube().replaceLease(
        withNewHolder(lease, { holder, durationSeconds: timing.durationSeconds, kind }, now),
    );
    if (wasHeld && updatedLease !== undefined) {
        log.line(`took over the lock ${lease.name} of ${lease.holder}, which no longer renews it`, "quiet");
    }
    return updatedLease;
}

function toBlockedResult(blocker: LeaseObject, isStale: boolean, observer: LeaseObserver): BlockedByLease {
    return { blocker, isStale, unchangedForMs: observer.unchangedForMs(blocker) };
}
