/**
 * A lock is a Kubernetes Lease that keeps two operations from changing the control plane, or the same node, at once.
 *
 * The Lease also reveals interrupted operations. Before its first change, an operation writes a "record" of itself into
 * the Lease's annotations. The record is removed when the operation succeeds or is undone. A record that remains tells
 * a later run what to finish or roll back.
 */
import type { Kube, LeaseObject } from "../adapters/kube";
import { LockError, reasonOf, recover } from "../basics/errors";
import type { OperationRecord } from "../model/host";
import type { Log } from "../basics/log";
import { isFree } from "./leases";
import { Queue } from "../basics/queue";
import { findRecordOrLatest, parseLatestRecord, type RecordSubject, withoutRecord, withRecord } from "./records";
import { elapsedSince, type LockTiming, type ClockInstant, currentInstant } from "./timing";

const STAGE = "holding the lock";
/**
 * How many consecutive conflicts make a write fail. Writes are retried because other clients may annotate the Lease.
 */
const MAX_CONFLICTS = 3;
const WARNING_INTERVAL_MS = 60_000;

/** Opens another connection to the cluster, for when the operation's own connection is lost. */
export type OpenFallbackConnection = () => Promise<{ readonly kube: Kube; close(): void }>;

export interface HeldLock {
    /** Rereads the Lease. Throws a LockError if this operation no longer holds it or the last renewal is too old. */
    assertHeld(options?: { readonly acceptsExpiry: boolean }): Promise<void>;
    /** Sets the Lease's duration, until the next call. */
    setLeaseDuration(seconds: number): Promise<void>;
    /** Records the operation in the Lease. Call it before the first change (safety.md 11). */
    record(record: OperationRecord): Promise<void>;
    /** Deletes what `record` wrote, for an operation that has failed and was undone. */
    deleteRecord(): Promise<void>;
    /** Leaves what `record` wrote in the Lease on release, for an operation that continues under a later lock. */
    keepRecord(): void;
    /** Stops renewing and skips the release, because this operation has destroyed the cluster and the Lease with it. */
    abandon(): void;
    /** The Lease as this operation last wrote or read it. */
    readonly lease: LeaseObject;
    /**
     * The record that an interrupted operation had left in the Lease when the lock was taken. A record for the same
     * resource and host is preferred. Otherwise the latest record is used, because it may name the same machine by
     * another address.
     */
    readonly unfinishedOperation: OperationRecord | undefined;
}

/** A lock that this process holds. Renews its Kubernetes Lease in the background until it is released or lost. */
export class HeldLease implements HeldLock {
    readonly unfinishedOperation: OperationRecord | undefined;
    private readonly renewalAbort = new AbortController();
    private readonly requestQueue = new Queue(1);
    private writtenRecord: RecordSubject | undefined;
    private lostReason: string | undefined;
    private skipsRelease = false;
    private warnedAt = -Infinity;
    private renewalLoop: Promise<void> = Promise.resolve();

    constructor(
        private kube: () => Kube,
        private current: LeaseObject,
        /** The time just before the request that wrote `current` was sent. */
        private renewedAt: ClockInstant,
        /** The Pulumi resource and the host that this operation changes. */
        recordSubject: RecordSubject,
        private readonly timing: LockTiming,
        private readonly log: Log,
    ) {
        this.unfinishedOperation = findRecordOrLatest(current, recordSubject);
    }

    get lease(): LeaseObject {
        return this.current;
    }

    startRenewing(): void {
        this.renewalLoop = this.renewUntilStopped();
    }

    async assertHeld({ acceptsExpiry } = { acceptsExpiry: false }): Promise<void> {
        this.requireNotLost();
        if (!acceptsExpiry) this.requireRecentRenewal();
        await this.requestQueue.run(() => this.reload());
        if (!acceptsExpiry) this.requireRecentRenewal();
    }

    async setLeaseDuration(seconds: number): Promise<void> {
        await this.write((lease) => ({ ...lease, durationSeconds: seconds }));
    }

    async record(record: OperationRecord): Promise<void> {
        await this.write((lease) => withRecord(lease, record));
        this.writtenRecord = record;
    }

    async deleteRecord(): Promise<void> {
        const { writtenRecord } = this;
        if (writtenRecord !== undefined) await this.write((lease) => withoutRecord(lease, writtenRecord));
    }

    keepRecord(): void {
        this.writtenRecord = undefined;
    }

    abandon(): void {
        this.renewalAbort.abort();
        this.skipsRelease = true;
    }

    /**
     * Releases the lock. Retries alternate between the operation's connection and one opened by `openFallback`. If the
     * Lease still records an unfinished operation, the Lease is kept without a holder. Never throws, because a failed
     * release must not fail a completed operation.
     */
    async release(succeeded: boolean, openFallback?: OpenFallbackConnection): Promise<void> {
        this.renewalAbort.abort();
        await this.renewalLoop;
        if (this.lostReason !== undefined || this.skipsRelease) return;
        const updateRecords = this.recordsUpdateFor(succeeded);
        const releaseLease = (): Promise<void> =>
            this.requestQueue.run(() => {
                const hasUnfinishedRecord = parseLatestRecord(updateRecords(this.current)) !== undefined;
                return hasUnfinishedRecord ? this.clearHolder(updateRecords) : this.deleteLease();
            });
        const { clock, retryIntervalMs, releaseTimeoutMs } = this.timing;
        const retryDeadline = clock.monotonic() + releaseTimeoutMs;
        for (let attempt = 1; ; attempt += 1) {
            const usesFallback = openFallback !== undefined && attempt % 2 === 0;
            try {
                if (usesFallback) await this.withFallbackConnection(openFallback, releaseLease);
                else await releaseLease();
                return;
            } catch (error) {
                if (clock.monotonic() + retryIntervalMs > retryDeadline) {
                    const what = `the lock ${this.current.name} could not be released and is no longer renewed`;
                    this.log.line(`${what}: ${reasonOf(error)}`, "quiet");
                    return;
                }
            }
            await clock.sleep(retryIntervalMs);
        }
    }

    private async withFallbackConnection(
        openFallback: OpenFallbackConnection,
        action: () => Promise<void>,
    ): Promise<void> {
        const originalKube = this.kube;
        const fallback = await openFallback();
        this.kube = () => fallback.kube;
        try {
            await action();
        } finally {
            this.kube = originalKube;
            fallback.close();
        }
    }

    private async renewUntilStopped(): Promise<void> {
        const { clock, renewIntervalMs, retryIntervalMs } = this.timing;
        let delayMs = renewIntervalMs;
        while (this.lostReason === undefined) {
            await clock.sleep(delayMs, this.renewalAbort.signal);
            if (this.renewalAbort.signal.aborted) return;
            delayMs = (await this.renewOnce()) ? renewIntervalMs : retryIntervalMs;
        }
    }

    private async renewOnce(): Promise<boolean> {
        try {
            await this.write((lease) => lease);
            return true;
        } catch (error) {
            // The API can be briefly unavailable during a join or leave. `assertHeld` fails if the outage lasted too
            // long. An abandoned lock has no cluster left.
            const now = this.timing.clock.monotonic();
            if (this.skipsRelease || now - this.warnedAt < WARNING_INTERVAL_MS) return false;
            this.warnedAt = now;
            this.log.warn(`the lock could not be renewed: ${reasonOf(error)}`);
            return false;
        }
    }

    private async write(change: (lease: LeaseObject) => LeaseObject): Promise<void> {
        await this.requestQueue.run(async () => {
            for (let conflict = 0; conflict < MAX_CONFLICTS; conflict += 1) {
                this.requireNotLost();
                const requestedAt = currentInstant(this.timing.clock);
                // The result is undefined on a write conflict, or if the Lease was deleted.
                const updatedLease = await this.kube().replaceLease(change(this.current));
                if (updatedLease !== undefined) {
                    this.current = updatedLease;
                    this.renewedAt = requestedAt;
                    return;
                }
                await this.reload();
            }
            throw this.lockError(`its Lease ${this.current.name} keeps being modified by another client`);
        });
    }

    /** Rereads the Lease, and throws if this operation no longer holds it. */
    private async reload(): Promise<void> {
        const { namespace, name, holder, uid } = this.current;
        const lease = await this.kube().lease(namespace, name);
        if (lease !== undefined && lease.holder === holder && lease.uid === uid) {
            this.current = lease;
            return;
        }
        this.lostReason =
            lease === undefined || isFree(lease)
                ? `its Lease ${name} was released by another client`
                : `its Lease ${name} is held by ${lease.holder} now`;
        throw this.lockError(this.lostReason);
    }

    private requireRecentRenewal(): void {
        this.requireNotLost();
        const age = elapsedSince(this.timing.clock, this.renewedAt);
        if (age <= this.current.durationSeconds * 1000 - this.timing.expiryMarginMs) return;
        throw this.lockError(
            `its Lease ${this.current.name} was last renewed ${Math.round(age / 1000)} s ago and expires after ${this.current.durationSeconds} s`,
        );
    }

    private requireNotLost(): void {
        if (this.lostReason !== undefined) throw this.lockError(this.lostReason);
    }

    private async deleteLease(): Promise<void> {
        const { namespace, name, resourceVersion } = this.current;
        if (await this.kube().deleteLease(namespace, name, resourceVersion)) return;
        if (await this.isStillHeld()) await this.kube().deleteLease(namespace, name, this.current.resourceVersion);
    }

    /**
     * Returns the change to make to the Lease on release. A successful operation removes its own record, but never
     * those of other operations (safety.md 11).
     */
    private recordsUpdateFor(succeeded: boolean): (lease: LeaseObject) => LeaseObject {
        const { writtenRecord } = this;
        return succeeded && writtenRecord !== undefined
            ? (lease) => withoutRecord(lease, writtenRecord)
            : (lease) => lease;
    }

    private async clearHolder(updateRecords: (lease: LeaseObject) => LeaseObject): Promise<void> {
        const leaseWithoutHolder = (): LeaseObject => ({ ...updateRecords(this.current), holder: "" });
        if ((await this.kube().replaceLease(leaseWithoutHolder())) !== undefined) return;
        if (await this.isStillHeld()) await this.kube().replaceLease(leaseWithoutHolder());
    }

    private async isStillHeld(): Promise<boolean> {
        const reloaded = this.reload().then(() => true);
        return recover(reloaded, ["lock"], () => false);
    }

    private lockError(what: string): LockError {
        return new LockError({
            stage: STAGE,
            what,
            advice: "The operation stopped when it lost the lock. Check for another running operation, then run again.",
        });
    }
}
