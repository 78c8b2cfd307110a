import type { Kube, LeaseObject } from "../adapters/kube";
import { defined } from "../basics/defined";
import type { OperationRecord } from "../model/host";
import type { LockSeen } from "../model/report";
import { isFree, leaseNameOf, LOCK_NAMESPACE, type OperationLock, ownerOfHolder, HELD_FROM_ANNOTATION } from "./leases";
import { recordAbout, recordsIn, type RecordSubject } from "./records";
import { age } from "./refusal";

/**
 * A lock's Lease records unfinished operations in its annotations. Without taking the lock, this reads the record for
 * this resource and host, or else the latest record. Use it only for the preliminary plan that precedes the lock. The
 * plan that is applied uses `HeldLock.found`.
 */
export async function readUnfinishedRecord(
    kube: Kube,
    kind: OperationLock,
    subject: RecordSubject,
): Promise<OperationRecord | undefined> {
    const lease = await kube.lease(LOCK_NAMESPACE, leaseNameOf(kind));
    return lease === undefined ? undefined : recordAbout(lease, subject);
}

/** All unfinished operations that the Lease records. */
export async function readUnfinishedRecords(kube: Kube, kind: OperationLock): Promise<OperationRecord[]> {
    const lease = await kube.lease(LOCK_NAMESPACE, leaseNameOf(kind));
    return lease === undefined ? [] : recordsIn(lease);
}

/** True if the Lease has a holder, even one that was killed. */
export async function isHeld(kube: Kube, kind: OperationLock): Promise<boolean> {
    const lease = await kube.lease(LOCK_NAMESPACE, leaseNameOf(kind));
    return lease !== undefined && !isFree(lease);
}

/** Describes the Leases that have a holder. `now`: milliseconds since 1970. */
export function locksIn(leases: readonly LeaseObject[], now: number): LockSeen[] {
    return leases
        .filter((lease) => !isFree(lease))
        .map(({ name, holder, annotations, acquireTime, renewTime, durationSeconds }) => ({
            name,
            owner: ownerOfHolder(holder),
            ...defined({ place: annotations[HELD_FROM_ANNOTATION] }),
            heldFor: age(acquireTime, now),
            renewedAgo: age(renewTime, now),
            lifetime: durationSeconds,
        }));
}

/**
 * Operations that have started making changes and have not finished. `held`: the Lease has a holder, so they may still
 * be running.
 */
export function operationsIn(
    leases: readonly LeaseObject[],
): { readonly record: OperationRecord; readonly held: boolean }[] {
    return leases.flatMap((lease) => recordsIn(lease).map((record) => ({ record, held: !isFree(lease) })));
}
