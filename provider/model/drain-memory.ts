import type { PlannedMove } from "./volume-moves";

/** What the drains of one run share. */
export interface DrainMemory {
    /** The Ready pods that each drained workload is expected to have, by `workloadName`. */
    readonly baselines: Map<string, number>;
    /** The run has tainted Nodes that depart or await their drain. */
    hasTaintedNodes?: boolean;
    /** The Nodes whose drain this run has begun. */
    readonly cordonedNames: Set<string>;
    /** The moves that the check before a removal has planned, by the name of the leaving Node. */
    plannedMoves?: Map<string, readonly PlannedMove[]>;
}
