/** What the drains of one run share. */
export interface DrainMemory {
    /** The Ready pods that each drained workload is expected to have, by `workloadName`. */
    readonly baselines: Map<string, number>;
    /** By name: true for the Nodes that this run has tainted ahead of their drain, and false once it lifts a taint. */
    readonly softTaints: Map<string, boolean>;
    /** The Nodes whose drain this run has begun. */
    readonly cordonedNames: Set<string>;
    /** The drains that are running, by the name of their Node. */
    readonly runningDrains: Map<string, readonly DrainShare[]>;
    /** The IDs of the drains whose pull pods are in use. */
    readonly runningPulls: Set<string>;
    /** By the name of each Node whose pods are being put back: the Nodes that must have the steering taint. */
    readonly avoidedNodes: Map<string, readonly string[]>;
    /** The names of a partial destroy's Nodes whose volumes another worker's removal has checked. */
    readonly passedVolumeChecks: Set<string>;
    /** When the run stops waiting for the load balancers of Services, by `performance.now()`. */
    balancerWaitEndsAt?: number;
}

/** A drain evicts `count` pods of the workload or disruption budget `name`. Concurrent drains may evict `limit` in all. */
export interface DrainShare {
    readonly name: string;
    readonly count: number;
    readonly limit: number;
}
