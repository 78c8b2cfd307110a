import type { LeaseObject } from "../adapters/kube";
import type { NodeObject } from "../model/cluster";
import { CONTROL_PLANE_LEASE, isFree, isHeldHere, nodeLockedBy } from "./leases";
import { LeaseObserver } from "./observer";
import { recordIn } from "./records";
import { DEFAULT_TIMING, type LockClock } from "./timing";

/** The changes that other operations are making, according to their locks. */
export interface Transition {
    /** Nodes that are being added or removed. */
    readonly nodeNames: readonly string[];
    /** Nodes that are locked by a holder that is not yet known to be alive or dead. */
    readonly undecided: readonly string[];
    /** Another control plane operation is, or may be, in progress. */
    readonly controlPlane: boolean;
}

type Liveness = "living" | "undecided" | "ended";

/**
 * Watches other operations' locks during one check. A holder is alive if it belongs to this process, was observed
 * renewing, or has an unexpired Lease by the wall clock. Clocks can be skewed, so a holder counts as dead only once its
 * Lease has been observed unchanged for its whole duration.
 */
export class TransitionWatch {
    private readonly observer: LeaseObserver;

    constructor(
        private readonly ownHolder: string,
        private readonly clock: LockClock = DEFAULT_TIMING.clock,
    ) {
        const { durationSeconds } = DEFAULT_TIMING;
        this.observer = new LeaseObserver(clock, { holder: ownHolder, durationSeconds, adoptStale: false });
    }

    classifyLeases(leases: readonly LeaseObject[], nodes: readonly NodeObject[]): Transition {
        const others = leases
            .filter((lease) => lease.holder !== this.ownHolder)
            .map((lease) => ({ lease, livenessState: this.livenessOf(lease), names: nodesOf(lease, nodes) }));
        const nodeNamesWith = (livenessState: Liveness): string[] =>
            others.filter((other) => other.livenessState === livenessState).flatMap(({ names }) => names);
        return {
            nodeNames: nodeNamesWith("living"),
            undecided: nodeNamesWith("undecided"),
            controlPlane: others.some(
                ({ lease, livenessState }) => lease.name === CONTROL_PLANE_LEASE && livenessState !== "ended",
            ),
        };
    }

    private livenessOf(lease: LeaseObject): Liveness {
        const isStale = this.observer.isStale(lease);
        if (isFree(lease) || isStale) return "ended";
        if (isHeldHere(lease) || this.observer.isRenewed(lease)) return "living";
        const age = Math.abs(this.clock.wall() - Date.parse(lease.renewTime));
        return age <= lease.durationSeconds * 1000 ? "living" : "undecided";
    }
}

function nodesOf(lease: LeaseObject, nodes: readonly NodeObject[]): string[] {
    const node = nodeLockedBy(lease);
    if (node !== undefined) return [node];
    const record = lease.name === CONTROL_PLANE_LEASE ? recordIn(lease) : undefined;
    if (record === undefined) return [];
    const { target, nodeName } = record;
    return nodes
        .filter(({ name, addresses }) => name === nodeName || addresses.includes(target))
        .map(({ name }) => name);
}
