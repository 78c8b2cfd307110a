import type { Kube, LeaseObject } from "../adapters/kube";
import { omitUndefined } from "../basics/omit-undefined";
import type { LockTrace } from "../model/effects";
import type { OperationRecord } from "../model/host";
import type { ObservedLock } from "../model/report";
import {
    isFree,
    leaseNameOf,
    LOCK_NAMESPACE,
    type OperationLock,
    ownerOfHolder,
    HELD_FROM_ANNOTATION,
    isHeldByThisProcess,
    lockedNodeName,
} from "./leases";
import { parseAllRecords } from "./records";
import { ageInSeconds } from "./acquire-errors";
import { isSlotLease } from "./slots";

/**
 * Reads a lock's Lease, which records unfinished operations, without taking the lock. Unless the caller holds that
 * lock, another operation may change the Lease at any time, so the result alone must not justify a destructive step.
 */
export function readLockLease(kube: Kube, kind: OperationLock): Promise<LeaseObject | undefined> {
    return kube.lease(LOCK_NAMESPACE, leaseNameOf(kind));
}

/** The unfinished operations on controllers. */
export async function readUnfinishedRecords(kube: Kube): Promise<OperationRecord[]> {
    const lease = await readLockLease(kube, { controlPlane: true });
    return lease === undefined ? [] : parseAllRecords(lease);
}

/** True if the Lease has a holder, even one that was killed. */
export async function isLockHeld(kube: Kube, kind: OperationLock): Promise<boolean> {
    const lease = await readLockLease(kube, kind);
    return lease !== undefined && !isFree(lease);
}

/** Describes the Leases that have a holder. `now`: milliseconds since 1970. */
export function describeHeldLocks(leases: readonly LeaseObject[], now: number): ObservedLock[] {
    return leases
        .filter((lease) => !isFree(lease))
        .map(({ name, holder, annotations, acquireTime, renewTime, durationSeconds }) => ({
            name,
            owner: ownerOfHolder(holder),
            ...omitUndefined({ place: annotations[HELD_FROM_ANNOTATION] }),
            heldFor: ageInSeconds(acquireTime, now),
            renewedAgo: ageInSeconds(renewTime, now),
            lifetime: durationSeconds,
        }));
}

/**
 * Operations that have started making changes and have not finished. If the lock is held, they may still be running.
 */
export function listUnfinishedOperations(
    leases: readonly LeaseObject[],
): { readonly record: OperationRecord; readonly isLockHeld: boolean }[] {
    return leases.flatMap((lease) => parseAllRecords(lease).map((record) => ({ record, isLockHeld: !isFree(lease) })));
}

/** One trace for each recorded operation, and one for a holder, which may have changed a label without a record. */
export function listLockTraces(lease: LeaseObject): LockTrace[] {
    if (isSlotLease(lease) || isHeldByThisProcess(lease)) return [];
    const lock = { nodeName: lockedNodeName(lease), owner: ownerOfHolder(lease.holder) };
    const traces = parseAllRecords(lease).map((record) => ({ ...lock, record }));
    return isFree(lease) && traces.length > 0 ? traces : [...traces, lock];
}
