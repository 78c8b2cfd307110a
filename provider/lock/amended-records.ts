/** Adds to an operation's record what only its caller knows. */
import type { Kube } from "../adapters/kube";
import type { OperationRecord } from "../model/host";
import type { JoinEvidence } from "../model/membership/join-record";
import type { HeldLock } from "./held-lease";
import type { OperationLock } from "./leases";
import { readLockLease } from "./read-locks";
import { mapRecord, type RecordSubject } from "./records";

/** Other operations write the Lease too. */
const MAX_ATTEMPTS = 3;

/** The lock, with `fields` in every record that it writes. If the operation is undone, `previous` is put back. */
export function withRecordFields(held: HeldLock, fields: JoinEvidence, previous?: OperationRecord): HeldLock {
    const record = (written: OperationRecord): Promise<void> => held.record({ ...written, ...fields });
    return {
        record,
        deleteRecord: () => (previous === undefined ? held.deleteRecord() : record(previous)),
        assertHeld: () => held.assertHeld(),
        setLeaseDuration: (seconds) => held.setLeaseDuration(seconds),
        keepRecord: () => held.keepRecord(),
        abandon: () => held.abandon(),
        unfinishedOperation: held.unfinishedOperation,
        get lease() {
            return held.lease;
        },
    };
}

/** Changes the record that an operation has left. That needs no lock, because no other resource writes this record. */
export async function amendRecord(
    kube: Kube,
    lock: OperationLock,
    subject: RecordSubject,
    fields: JoinEvidence,
): Promise<void> {
    for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt += 1) {
        const lease = await readLockLease(kube, lock);
        const amended = lease && mapRecord(lease, subject, (record) => ({ ...record, ...fields }));
        if (amended === undefined || (await kube.replaceLease(amended)) !== undefined) return;
    }
}
