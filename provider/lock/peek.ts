import type { Kube, LeaseObject } from "../adapters/kube";
import { defined } from "../basics/defined";
import type { OperationRecord } from "../model/host";
import type { LockSeen } from "../model/report";
import { isFree, leaseNameOf, LOCK_NAMESPACE, type OperationLock, ownerOfHolder, PLACE_ANNOTATION } from "./leases";
import { recordAbout, recordsIn, type RecordSubject } from "./records";
import { age } from "./refusal";

/**
 * What an earlier holder of that Lease noted and, if the Lease is still there, did not bring to its end: about that machine,
 * or the latest. For a first look without the lock; what is carried out goes by what the lock itself found.
 */
export async function recordLeft(
    kube: Kube,
    kind: OperationLock,
    subject: RecordSubject,
): Promise<OperationRecord | undefined> {
    const lease = await kube.lease(LOCK_NAMESPACE, leaseNameOf(kind));
    return lease === undefined ? undefined : recordAbout(lease, subject);
}

/** All unfinished operations that the Lease records. */
export async function recordsLeft(kube: Kube, kind: OperationLock): Promise<OperationRecord[]> {
    const lease = await kube.lease(LOCK_NAMESPACE, leaseNameOf(kind));
    return lease === undefined ? [] : recordsIn(lease);
}

/** Whether somebody holds it, or was killed with it: its Lease has a holder. */
export async function isHeld(kube: Kube, kind: OperationLock): Promise<boolean> {
    const lease = await kube.lease(LOCK_NAMESPACE, leaseNameOf(kind));
    return lease !== undefined && !isFree(lease);
}

/** `now`: milliseconds since 1970. */
export function locksIn(leases: readonly LeaseObject[], now: number): LockSeen[] {
    return leases
        .filter((lease) => !isFree(lease))
        .map(({ name, holder, annotations, acquireTime, renewTime, durationSeconds }) => ({
            name,
            owner: ownerOfHolder(holder),
            ...defined({ place: annotations[PLACE_ANNOTATION] }),
            heldFor: age(acquireTime, now),
            renewedAgo: age(renewTime, now),
            lifetime: durationSeconds,
        }));
}

/** Operations that have begun to change something and did not come to their end, `held`: yet, as somebody holds their lock. */
export function operationsIn(
    leases: readonly LeaseObject[],
): { readonly record: OperationRecord; readonly held: boolean }[] {
    return leases.flatMap((lease) => recordsIn(lease).map((record) => ({ record, held: !isFree(lease) })));
}
