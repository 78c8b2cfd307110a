import { counted } from "../basics/text";
import type { Kube } from "../adapters/kube";
import type { Log } from "../basics/log";
import { acquire } from "./acquire";
import type { OpenFallbackConnection, HeldLock } from "./held";
import { leaseNameOf, type LockKind, unregisterHolder, registerHolder, nameOf, newHolder } from "./leases";
import { Queues } from "../basics/queue";
import { DEFAULT_TIMING, type LockTiming } from "./timing";
import { isTurn, limitOf } from "./turns";

export type { HeldLock } from "./held";
export {
    CONTROL_PLANE_LEASE,
    leaseNameOf,
    LOCK_NAMESPACE,
    LOCK_SELECTOR,
    type LockKind,
    type OperationLock,
} from "./leases";
export { OPERATION_ANNOTATION, recordIn } from "./records";
export { type Transition, TransitionWatch } from "./transition";
export type { LockClock, LockTiming } from "./timing";

export interface LockRequest {
    /** Called for every request, because the connection may change while the lock is held. */
    readonly kube: () => Kube;
    /** Used to release the lock if `kube` no longer responds. */
    readonly elsewhere?: OpenFallbackConnection;
    readonly clusterId: string;
    readonly kind: LockKind;
    /** The resource that requests the lock, as organisation/project/stack/name. */
    readonly owner: string;
    /** The host that the operation changes. Absent if `kind` is a semaphore slot, such as a slot for a drain. */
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
    readonly proceed?: () => void;
    /** For tests. */
    readonly timing?: Partial<LockTiming>;
}

/** Operations of this process queue in memory instead of polling the Leases. */
const queues = new Queues();

/**
 * Runs the action under the lock (safety.md 14), and always releases the lock. Throws a LockError, which reports the
 * holder and the lock's age, if another process keeps the lock past the timeout. Throws it at once if that process's
 * Lease is stale but may not be taken over.
 */
export async function withLock<T>(request: LockRequest, action: (held: HeldLock) => Promise<T>): Promise<T> {
    const { clusterId, kind, log } = request;
    const what = isTurn(kind) ? nameOf(kind) : "to end";
    const logWaiting = (ahead: number): void =>
        log.line(`waiting for ${counted(ahead, "other operation")} of this run ${what}`);
    if (isTurn(kind)) {
        const limit = limitOf(kind);
        // A request without a concurrency limit bypasses the queue, so that limited requests do not delay it.
        if (limit === Infinity) return runWithLease(request, action);
        return queues.run(`${clusterId} ${nameOf(kind)}`, limit, logWaiting, () => runWithLease(request, action));
    }
    const run = (): Promise<T> => runWithLease(request, action);
    const { machine } = kind;
    // Always enter the Lease's queue before the machine's queue. A fixed order prevents deadlocks.
    return queues.run(`${clusterId} ${leaseNameOf(kind)}`, 1, logWaiting, () =>
        machine === undefined ? run() : queues.run(`machine ${machine}`, 1, logWaiting, run),
    );
}

async function runWithLease<T>(request: LockRequest, action: (held: HeldLock) => Promise<T>): Promise<T> {
    const holder = newHolder(request.owner);
    const timing = { ...DEFAULT_TIMING, ...request.timing };
    registerHolder(holder);
    try {
        const about = { owner: request.owner, target: request.target ?? "" };
        const held = await acquire({ adoptStale: false, ...request, holder, about, timing });
        held.startRenewing();
        let succeeded = false;
        try {
            const result = await action(held);
            succeeded = true;
            return result;
        } finally {
            await held.release(succeeded, request.elsewhere);
        }
    } finally {
        unregisterHolder(holder);
    }
}
