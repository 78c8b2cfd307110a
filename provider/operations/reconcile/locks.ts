/**
 * Takes the locks that keep concurrent node operations from interfering with each other. Every lock is a Kubernetes
 * Lease. The Leases are accessed through the "helper", the controller that the session is connected to.
 *
 * A "slot" is one permit of a semaphore: `drain.concurrency: 2` provides two drain slots. To avoid deadlock, an
 * operation holds at most one lock of each kind, and takes them in this order:
 * 1. the control plane's lock, or the worker's own lock;
 * 2. a slot of the worker pool (`maxUnavailable`);
 * 3. a drain slot (`drain.concurrency`).
 */
import { isAbout } from "../../basics/concerns";
import { clearSnapshotCache } from "../../cluster/snapshot-cache";
import type { Refusal } from "../../decide/plans/refusal";
import { type HeldLock, type LockKind, type LockRequest, type OperationLock, withLock } from "../../lock";
import { isLockHeld, readLockLease } from "../../lock/read-locks";
import { findRecordOrLatest } from "../../lock/records";
import type { OperationRecord } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import { helperRemovedError } from "../../run/in-flight";
import { throwIfStopped } from "./cancellation";
import type { RoundOutcome } from "./retry-policy";
import { connectViaOtherHelper, type Session } from "./session";
import { isFailure, isTransient, OUTAGE } from "../../basics/errors";

/**
 * Runs the action under the node's lock. All controllers share one lock, so that only one etcd membership change runs
 * at a time. Each worker has its own lock (safety.md 14).
 */
export function withOperationLock<T>(
    session: Session,
    nodeName: string,
    machineId: string | undefined,
    action: (held: HeldLock) => Promise<RoundOutcome<T>>,
): Promise<RoundOutcome<T>> {
    // Stop waiting for the lock if this run has removed the helper. Also stop if the run was cancelled or another
    // node's failure blocks this operation, unless the operation has already started to make changes.
    const throwIfCancelled = (): void => {
        if (session.isHelperRemoved()) throw helperRemovedError(session.cluster.helperController.address);
        throwIfStopped(session.node, session.node.progress.hasStartedChanges);
    };
    const request = lockRequest(session, lockOf(session.inputs, nodeName, machineId));
    // The action may change the cluster, so discard the cached cluster state afterwards.
    return withLock({ ...request, throwIfCancelled }, action).finally(clearSnapshotCache);
}

/**
 * Runs the action while holding a pool slot or a drain slot. A failure is recorded before the slot is released, so that
 * the next node sees the failure before it starts. `hasBegun` is true if the operation has already made changes. Such
 * an operation keeps waiting for its slot even if the run is cancelled.
 */
export function withSlot<T>(
    session: Session,
    kind: LockKind,
    hasBegun: boolean,
    action: (held: HeldLock) => Promise<T>,
): Promise<T> {
    const { node, run, inputs, cluster } = session;
    const throwIfCancelled = (): void => throwIfStopped(node, hasBegun);
    return withLock({ ...lockRequest(session, kind), throwIfCancelled }, async (held) => {
        throwIfCancelled();
        try {
            return await action(held);
        } catch (error) {
            // A lost connection is not recorded, because the operation may still succeed through another controller.
            const mayResume = isFailure(error, OUTAGE) || (node.isRemoving === true && isTransient(error));
            if (!mayResume) run.failures.add(inputs, cluster.helperControllerFacts.clusterId);
            throw error;
        }
    });
}

function lockRequest(session: Session, kind: LockKind): LockRequest {
    const { inputs, cluster, log } = session;
    return {
        kind,
        log,
        owner: inputs.owner,
        target: inputs.host,
        clusterId: cluster.helperControllerFacts.clusterId,
        kube: () => cluster.kube,
        openFallback: () => connectViaOtherHelper(session, cluster),
        timeoutSeconds: inputs.timeouts.lock,
        adoptStale: inputs.lock.adoptStale,
    };
}

function lockOf({ role }: NodeInputs, node: string, machineId = ""): OperationLock {
    const lock: OperationLock = role === "worker" ? { node } : { controlPlane: true };
    return machineId === "" ? lock : { ...lock, machineId };
}

/**
 * Reads the progress that an interrupted operation saved in the lock's Lease. A worker's Lease is named after its Node,
 * so this returns undefined for a worker whose Node name is not in the state yet.
 */
export async function readProgressFromLease({
    cluster,
    inputs,
    state: { nodeName },
}: Session): Promise<OperationRecord | undefined> {
    if (nodeName === undefined && inputs.role === "worker") return undefined;
    const lease = await readLockLease(cluster.kube, lockOf(inputs, nodeName ?? ""));
    return lease && findRecordOrLatest(lease, { owner: inputs.owner, target: inputs.host });
}

/** True for a controller while another operation holds the control plane's lock. */
export async function isControlPlaneLocked({ cluster, inputs }: Session): Promise<boolean> {
    return inputs.role !== "worker" && isLockHeld(cluster.kube, { controlPlane: true });
}

/**
 * True if the caller should ignore this refusal, wait for the lock and plan again.
 *
 * An operation is first planned without the lock. If planning refuses it, it normally fails at once (safety.md 7). But
 * while another operation is joining c2, for example, the etcd member of c2 looks broken. That can cause a false
 * refusal about "quorum" or about a "ghost-member" (an etcd member without a controller).
 *
 * `wasLocked` is true if the control plane's lock was held just before the cluster was read for planning.
 */
export async function shouldReplanUnderLock(
    { cluster, log }: Session,
    refusal: Refusal,
    wasLocked: boolean,
): Promise<boolean> {
    if (!isAbout(refusal, "quorum", "ghost-member") || refusal.failsWithoutWaiting === true) return false;
    if (!wasLocked && !(await isLockHeld(cluster.kube, { controlPlane: true }))) return false;
    log.line(`another operation is changing the control plane; checking again when it finishes: ${refusal.what}`);
    return true;
}
