/**
 * An operation checks the cluster's health before it changes a node, while other operations may be running. For
 * example, w2 may be NotReady only because it is still joining, which must not fail the check for w1.
 *
 * Operations lock a node or the whole control plane with a Kubernetes Lease. This file reads those Leases to find out
 * which nodes are being changed. A killed process leaves its Lease behind, so the holder's liveness matters too.
 */
import type { LeaseObject } from "../adapters/kube";
import type { NodeObject } from "../model/cluster";
import { CONTROL_PLANE_LEASE, isFree, isHeldByThisProcess, lockedNodeName } from "./leases";
import { LeaseObserver } from "./observer";
import { parseLatestRecord } from "./records";
import { DEFAULT_TIMING, type LockClock } from "./timing";

/** The changes that other operations are making, according to their locks. */
export interface ConcurrentChanges {
    /** Nodes whose lock holder is `living`. The health check ignores these nodes. */
    readonly nodeNames: readonly string[];
    /** Nodes whose lock holder is `undecided`. The health check treats their problems as possibly transient. */
    readonly unconfirmedNodeNames: readonly string[];
    /** Another control plane operation is, or may be, in progress. */
    readonly isControlPlaneChanging: boolean;
}

/**
 * Whether the operation that holds a Lease is still running.
 * - `living`: the holder is this process, or a renewal was observed, or the Lease is unexpired by the local clock.
 * - `undecided`: the Lease looks expired by the local clock, but the holder's clock may be skewed.
 * - `ended`: the Lease was released, or has been observed unchanged for its whole duration.
 */
type HolderLiveness = "living" | "undecided" | "ended";

/** Use one instance for all polls of a health check, because renewals are detected by comparing successive polls. */
export class ConcurrentChangeWatcher {
    private readonly observer: LeaseObserver;

    constructor(
        private readonly ownHolder: string,
        private readonly clock: LockClock = DEFAULT_TIMING.clock,
    ) {
        const { durationSeconds } = DEFAULT_TIMING;
        // `adoptStale` permits taking over an expired Lease, which this class never does.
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
        // `isStale` also records the observation that `isRenewed` uses.
        const isStale = this.observer.isStale(lease);
        if (isFree(lease) || isStale) return "ended";
        if (isHeldByThisProcess(lease) || this.observer.isRenewed(lease)) return "living";
        const age = Math.abs(this.clock.wall() - Date.parse(lease.renewTime));
        return age <= lease.durationSeconds * 1000 ? "living" : "undecided";
    }
}

/**
 * Returns the Nodes that the Lease's holder is changing. A node's Lease identifies its Node directly. The control
 * plane's Lease carries a record of the latest operation, with a controller's Node name and address (`target`).
 */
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
