import { formatCount } from "../basics/text";
import type { Kube } from "../adapters/kube";
import type { Log } from "../basics/log";
import { acquire } from "./acquire";
import type { OpenFallbackConnection, HeldLock } from "./held-lease";
import {
    leaseNameOf,
    type LockKind,
    unregisterHolder,
    registerHolder,
    describeLock,
    newHolderIdentity,
} from "./leases";
import { NamedQueues } from "../basics/queue";
import { DEFAULT_TIMING, type LockTiming } from "./timing";
import { isSemaphoreSlot, concurrencyLimitOf } from "./slots";

export type { HeldLock } from "./held-lease";
export {
    CONTROL_PLANE_LEASE,
    leaseNameOf,
    LOCK_NAMESPACE,
    LOCK_SELECTOR,
    type LockKind,
    type OperationLock,
} from "./leases";
import { withoutWaiting } from "../basics/retry-scope";
export { OPERATION_ANNOTATION, parseLatestRecord } from "./records";
export { type ConcurrentChanges, ConcurrentChangeWatcher } from "./concurrent-changes";
export type { LockClock, LockTiming } from "./timing";

export interface LockRequest {
    /** Called for every request, because the connection may change while the lock is held. */
    readonly kube: () => Kube;
    /** Used to release the lock if `kube` no longer responds. */
    readonly openFallback?: OpenFallbackConnection;
    readonly clusterId: string;
    readonly kind: LockKind;
    /** The resource that requests the lock, as organisation/project/stack/name. */
    readonly owner: string;
    /** The host that the operation changes. */
    readonly target?: string;
    /**
     * How long to wait for a lock that another process holds; 0 fails at once. Waiting for another operation of this
     * process has no time limit.
     */
    readonly timeoutSeconds: number;
    /** Take over other stacks' Leases too once they are stale (`lock.adoptStale`); default false. */
    readonly adoptStale?: boolean;
    readonly log: Log;
    /** Called before each attempt to take the Lease. It throws if the lock is no longer wanted. */
    readonly throwIfCancelled?: () => void;
    /** For tests. */
    readonly timing?: Partial<LockTiming>;
}

/** Operations of this process queue in memory instead of polling the Leases. */
const queues = new NamedQueues();

/**
 * Runs the action under the lock (safety.md 14), and always releases the lock. Throws a LockError, which reports the
 * holder and the lock's age, if another process keeps the lock past the timeout. Throws it at once if that process's
 * Lease is stale but may not be taken over.
 */
export async function withLock<T>(request: LockRequest, action: (lock: HeldLock) => Promise<T>): Promise<T> {
    const { clusterId, kind, log } = request;
    const waitPurpose = isSemaphoreSlot(kind) ? describeLock(kind) : "to end";
    const logWaiting = (queuedAhead: number): void =>
        log.line(`waiting for ${formatCount(queuedAhead, "other operation")} of this run ${waitPurpose}`);
    if (isSemaphoreSlot(kind)) {
        const limit = concurrencyLimitOf(kind);
        // A request without a concurrency limit bypasses the queue, so that limited requests do not delay it.
        if (limit === Infinity) return runWithLease(request, action);
        return queues.run(`${clusterId} ${describeLock(kind)}`, limit, logWaiting, () => runWithLease(request, action));
    }
    const run = (): Promise<T> => runWithLease(request, action);
    const { machineId } = kind;
    // Always enter the Lease's queue before the machine's queue. A fixed order prevents deadlocks.
    return queues.run(`${clusterId} ${leaseNameOf(kind)}`, 1, logWaiting, () =>
        machineId === undefined ? run() : queues.run(`machine ${machineId}`, 1, logWaiting, run),
    );
}

async function runWithLease<T>(request: LockRequest, action: (lock: HeldLock) => Promise<T>): Promise<T> {
    const holder = newHolderIdentity(request.owner);
    const timing = { ...DEFAULT_TIMING, ...request.timing };
    registerHolder(holder);
    try {
        const recordSubject = { owner: request.owner, target: request.target ?? "" };
        // Taking, renewing and releasing a Lease have their own retries, which must know of every outage.
        const lock = await withoutWaiting(async () => {
            const acquired = await acquire({ adoptStale: false, ...request, holder, recordSubject, timing });
            acquired.startRenewing();
            return acquired;
        });
        let succeeded = false;
        try {
            const result = await action(lock);
            succeeded = true;
            return result;
        } finally {
            await withoutWaiting(() => lock.release(succeeded, request.openFallback));
        }
    } finally {
        unregisterHolder(holder);
    }
}
