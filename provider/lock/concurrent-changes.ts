import type { LeaseObject } from "../adapters/kube";
import type { NodeObject } from "../model/cluster";
import { CONTROL_PLANE_LEASE, isFree, isHeldByThisProcess, lockedNodeName } from "./leases";
import { LeaseObserver } from "./observer";
import { parseLatestRecord } from "./records";
import { DEFAULT_TIMING, type LockClock } from "./timing";

/** The changes that other operations are making, according to their locks. */
export interface ConcurrentChanges {
    /** Nodes that are being added or removed. */
    readonly nodeNames: readonly string[];
    /** Nodes that are locked by a holder that is not yet known to be alive or dead. */
    readonly unconfirmedNodeNames: readonly string[];
    /** Another control plane operation is, or may be, in progress. */
    readonly isControlPlaneChanging: boolean;
}

type HolderLiveness = "living" | "undecided" | "ended";

/**
 * Watches other operations' locks across the repeated polls of one cluster check. A holder is alive if it belongs to
 * this process, was observed renewing, or has an unexpired Lease by the wall clock. Clocks can be skewed, so a holder
 * counts as dead only once its Lease has been observed unchanged for its whole duration.
 */
export class ConcurrentChangeWatcher {
    private readonly observer: LeaseObserver;

    constructor(
        private readonly ownHolder: string,
        private readonly clock: LockClock = DEFAULT_TIMING.clock,
    ) {
        const { durationSeconds } = DEFAULT_TIMING;
        this.observer = new LeaseObserver(clock, { holder: ownHolder, durationSeconds, adoptStale: false });
    }

    classifyLeases(leases: readonly LeaseObject[], nodes: readonly NodeObject[]): ConcurrentChanges {
        const otherLocks = leases
            .filter((lease) => lease.holder !== this.ownHolder)
            .map((lease) => ({
                lease,
                livenessState: this.livenessOf(lease),
                names: findLockedNodeNames(lease, nodes),
            }));
        const nodeNamesWith = (livenessState: HolderLiveness): string[] =>
            otherLocks.filter((lock) => lock.livenessState === livenessState).flatMap(({ names }) => names);
        return {
            nodeNames: nodeNamesWith("living"),
            unconfirmedNodeNames: nodeNamesWith("undecided"),
            isControlPlaneChanging: otherLocks.some(
                ({ lease, livenessState }) => lease.name === CONTROL_PLANE_LEASE && livenessState !== "ended",
            ),
        };
    }

    private livenessOf(lease: LeaseObject): HolderLiveness {
        const isStale = this.observer.isStale(lease);
        if (isFree(lease) || isStale) return "ended";
        if (isHeldByThisProcess(lease) || this.observer.isRenewed(lease)) return "living";
        const age = Math.abs(this.clock.wall() - Date.parse(lease.renewTime));
        return age <= lease.durationSeconds * 1000 ? "living" : "undecided";
    }
}

function findLockedNodeNames(lease: LeaseObject, nodes: readonly NodeObject[]): string[] {
    const node = lockedNodeName(lease);
    if (node !== undefined) return [node];
    const record = lease.name === CONTROL_PLANE_LEASE ? parseLatestRecord(lease) : undefined;
    if (record === undefined) return [];
    const { target, nodeName } = record;
    return nodes
        .filter(({ name, addresses }) => name === nodeName || addresses.includes(target))
        .map(({ name }) => name);
}
