import type { Kube, LeaseObject } from "../adapters/kube";
import { LockError, reasonOf } from "../basics/errors";
import type { OperationRecord } from "../model/host";
import type { Log } from "../basics/log";
import { isFree } from "./leases";
import { Queue } from "../basics/queue";
import { recordAbout, recordIn, type RecordSubject, withoutRecord, withRecord } from "./records";
import { elapsedSince, type LockTiming, type ClockInstant, currentInstant } from "./timing";

const STAGE = "holding the lock";
/**
 * How many consecutive conflicts make a write fail. Writes are retried because other clients may annotate the Lease.
 */
const MAX_CONFLICTS = 3;

/** Opens another connection to the cluster, for when the operation's own connection is lost. */
export type OpenFallbackConnection = () => Promise<{ readonly kube: Kube; close(): void }>;

export interface HeldLock {
    /** Rereads the Lease. Throws a LockError if this operation no longer holds it or the last renewal is too old. */
    assertHeld(): Promise<void>;
    /** Sets the Lease's duration, until the next call. */
    setLeaseDuration(seconds: number): Promise<void>;
    /** Records the operation in the Lease. Call it before the first change (safety.md 11). */
    record(record: OperationRecord): Promise<void>;
    /** Deletes what `record` wrote, for an operation that has failed and was undone. */
    withdraw(): Promise<void>;
    /** Stops renewing and skips the release, because this operation has destroyed the cluster and the Lease with it. */
    forget(): void;
    /** The Lease as this operation last wrote or read it. */
    readonly lease: LeaseObject;
    /**
     * The unfinished operation that the Lease recorded when the lock was taken. This is the record for this machine, or
     * else the latest record, which may refer to the same machine by another address.
     */
    readonly found: OperationRecord | undefined;
}

/** A lock that this process holds. Renews its Kubernetes Lease in the background until it is released or lost. */
export class HeldLease implements HeldLock {
    readonly found: OperationRecord | undefined;
    private readonly stop = new AbortController();
    private readonly serial = new Queue(1);
    private recorded: RecordSubject | undefined;
    private lostReason: string | undefined;
    private skipsRelease = false;
    private renewing: Promise<void> = Promise.resolve();

    constructor(
        private kube: () => Kube,
        private current: LeaseObject,
        /** The time just before the request that wrote `current` was sent. */
        private renewedAt: ClockInstant,
        about: RecordSubject,
        private readonly timing: LockTiming,
        private readonly log: Log,
    ) {
        this.found = recordAbout(current, about);
    }

    get lease(): LeaseObject {
        return this.current;
    }

    startRenewing(): void {
        this.renewing = this.renew();
    }

    async assertHeld(): Promise<void> {
        this.requireFresh();
        await this.serial.run(() => this.reload());
        this.requireFresh();
    }

    async setLeaseDuration(seconds: number): Promise<void> {
        await this.write((lease) => ({ ...lease, durationSeconds: seconds }));
    }

    async record(record: OperationRecord): Promise<void> {
        await this.write((lease) => withRecord(lease, record));
        this.recorded = record;
    }

    async withdraw(): Promise<void> {
        const { recorded } = this;
        if (recorded !== undefined) await this.write((lease) => withoutRecord(lease, recorded));
    }

    forget(): void {
        this.stop.abort();
        this.skipsRelease = true;
    }

    /**
     * Releases the lock. Retries alternate between the operation's connection and one opened by `elsewhere`. If the
     * Lease still records an unfinished operation, the Lease is kept without a holder. Never throws, because a failed
     * release must not fail a completed operation.
     */
    async release(succeeded: boolean, elsewhere?: OpenFallbackConnection): Promise<void> {
        this.stop.abort();
        await this.renewing;
        if (this.lostReason !== undefined || this.skipsRelease) return;
        const updateRecords = this.recordsUpdateFor(succeeded);
        const releaseLease = (): Promise<void> =>
            this.serial.run(() =>
                recordIn(updateRecords(this.current)) === undefined ? this.remove() : this.clearHolder(updateRecords),
            );
        const { clock, retryEvery, releaseFor } = this.timing;
        const end = clock.monotonic() + releaseFor;
        for (let usesOtherConnection = false; ; usesOtherConnection = !usesOtherConnection && elsewhere !== undefined) {
            try {
                await (usesOtherConnection && elsewhere !== undefined
                    ? this.through(elsewhere, releaseLease)
                    : releaseLease());
                return;
            } catch (error) {
                if (clock.monotonic() + retryEvery > end) {
                    this.logFailedRelease(error);
                    return;
                }
            }
            await clock.sleep(retryEvery);
        }
    }

    private async through(elsewhere: OpenFallbackConnection, action: () => Promise<void>): Promise<void> {
        const own = this.kube;
        const other = await elsewhere();
        this.kube = () => other.kube;
        try {
            await action();
        } finally {
            this.kube = own;
            other.close();
        }
    }

    private async renew(): Promise<void> {
        const { clock, renewEvery, retryEvery } = this.timing;
        let pause = renewEvery;
        while (this.lostReason === undefined) {
            await clock.sleep(pause, this.stop.signal);
            if (this.stop.signal.aborted) return;
            pause = (await this.renewOnce()) ? renewEvery : retryEvery;
        }
    }

    private async renewOnce(): Promise<boolean> {
        try {
            await this.write((lease) => lease);
            return true;
        } catch (error) {
            // The API can be briefly unavailable during a join or leave. `assertHeld` fails if the outage lasted too
            // long.
            this.log.warn(`the lock could not be renewed: ${reasonOf(error)}`);
            return false;
        }
    }

    private async write(change: (lease: LeaseObject) => LeaseObject): Promise<void> {
        await this.serial.run(async () => {
            for (let conflict = 0; conflict < MAX_CONFLICTS; conflict += 1) {
                this.requireNotLost();
                const moment = currentInstant(this.timing.clock);
                const written = await this.kube().replaceLease(change(this.current));
                if (written !== undefined) {
                    this.current = written;
                    this.renewedAt = moment;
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

    private requireFresh(): void {
        this.requireNotLost();
        const age = elapsedSince(this.timing.clock, this.renewedAt);
        if (age <= this.current.durationSeconds * 1000 - this.timing.margin) return;
        throw this.lockError(
            `its Lease ${this.current.name} was last renewed ${Math.round(age / 1000)} s ago and expires after ${this.current.durationSeconds} s`,
        );
    }

    private requireNotLost(): void {
        if (this.lostReason !== undefined) throw this.lockError(this.lostReason);
    }

    private async remove(): Promise<void> {
        const { namespace, name, resourceVersion } = this.current;
        if (await this.kube().deleteLease(namespace, name, resourceVersion)) return;
        if (await this.isStillHeld()) await this.kube().deleteLease(namespace, name, this.current.resourceVersion);
    }

    /**
     * Returns the change to make to the Lease on release. A successful operation removes its own record, but never
     * those of other operations (safety.md 11).
     */
    private recordsUpdateFor(succeeded: boolean): (lease: LeaseObject) => LeaseObject {
        const { recorded } = this;
        return succeeded && recorded !== undefined ? (lease) => withoutRecord(lease, recorded) : (lease) => lease;
    }

    private async clearHolder(updateRecords: (lease: LeaseObject) => LeaseObject): Promise<void> {
        const free = (): LeaseObject => ({ ...updateRecords(this.current), holder: "" });
        if ((await this.kube().replaceLease(free())) !== undefined) return;
        if (await this.isStillHeld()) await this.kube().replaceLease(free());
    }

    private async isStillHeld(): Promise<boolean> {
        try {
            await this.reload();
            return true;
        } catch (error) {
            if (error instanceof LockError) return false;
            throw error;
        }
    }

    private logFailedRelease(error: unknown): void {
        this.log.line(
            `the lock ${this.current.name} could not be released and is no longer renewed: ${reasonOf(error)}`,
            "quiet",
        );
    }

    private lockError(what: string): LockError {
        return new LockError({
            stage: STAGE,
            what,
            advice: "The operation stopped when it lost the lock. Check for another running operation, then run again.",
        });
    }
}
