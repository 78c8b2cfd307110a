/** Each operation is recorded in an annotation of its lock's Lease, so that a later run can detect an interruption. */
import type { LeaseObject } from "../adapters/kube";
import { isOperationRecord, type OperationRecord } from "../model/host";
import { tryParseJson } from "../model/raw-object";

/** The OperationRecord of the Lease's current or last holder, as JSON (safety.md 11). */
export const OPERATION_ANNOTATION = "pulumi-mke/operation";
/** The unfinished OperationRecords of earlier holders, as a JSON array, oldest first. */
const UNFINISHED_ANNOTATION = "pulumi-mke/unfinished-operations";

/**
 * The key of a record: its owner (the Pulumi resource) and target (the host). A Lease keeps at most one record per key,
 * and retains it however many other operations take the lock in the meantime.
 */
export type RecordSubject = Pick<OperationRecord, "owner" | "target">;

/** The record of the Lease's current or last holder. Undefined if it is missing or malformed. */
export function parseLatestRecord(lease: LeaseObject): OperationRecord | undefined {
    const record = tryParseJson(lease.annotations[OPERATION_ANNOTATION]);
    return isOperationRecord(record) ? record : undefined;
}

/** The subject's record, or else the latest record, which may refer to the same machine by another address. */
export function findRecordOrLatest(lease: LeaseObject, subject: RecordSubject): OperationRecord | undefined {
    return parseAllRecords(lease).find((record) => matchesSubject(record, subject)) ?? parseLatestRecord(lease);
}

export function withRecord(lease: LeaseObject, record: OperationRecord): LeaseObject {
    return replaceRecords(lease, [...recordsExcept(lease, record), record]);
}

export function withoutRecord(lease: LeaseObject, subject: RecordSubject): LeaseObject {
    return replaceRecords(lease, recordsExcept(lease, subject));
}

/** Undefined if the subject has no record. */
export function mapRecord(
    lease: LeaseObject,
    subject: RecordSubject,
    change: (record: OperationRecord) => OperationRecord,
): LeaseObject | undefined {
    const records = parseAllRecords(lease);
    const index = records.findIndex((record) => matchesSubject(record, subject));
    const found = records[index];
    return found && replaceRecords(lease, records.with(index, change(found)));
}

function recordsExcept(lease: LeaseObject, subject: RecordSubject): OperationRecord[] {
    return parseAllRecords(lease).filter((record) => !matchesSubject(record, subject));
}

function matchesSubject({ owner, target }: OperationRecord, subject: RecordSubject): boolean {
    return owner === subject.owner && target === subject.target;
}

/** The records of all unfinished operations, oldest first. */
export function parseAllRecords(lease: LeaseObject): OperationRecord[] {
    const storedList = tryParseJson(lease.annotations[UNFINISHED_ANNOTATION]);
    const latest = parseLatestRecord(lease);
    const earlierRecords = Array.isArray(storedList) ? storedList.filter(isOperationRecord) : [];
    return latest === undefined ? earlierRecords : [...earlierRecords, latest];
}

/** The latest record has its own annotation, which is the only one that earlier releases read. */
function replaceRecords(lease: LeaseObject, records: readonly OperationRecord[]): LeaseObject {
    const otherAnnotations = Object.entries(lease.annotations).filter(([name]) => !RECORD_ANNOTATIONS.includes(name));
    const latest = records.at(-1);
    const earlierRecords = records.slice(0, -1);
    return {
        ...lease,
        annotations: {
            ...Object.fromEntries(otherAnnotations),
            ...(latest === undefined ? {} : { [OPERATION_ANNOTATION]: JSON.stringify(latest) }),
            ...(earlierRecords.length === 0 ? {} : { [UNFINISHED_ANNOTATION]: JSON.stringify(earlierRecords) }),
        },
    };
}

const RECORD_ANNOTATIONS: readonly string[] = [OPERATION_ANNOTATION, UNFINISHED_ANNOTATION];
