/**
 * Repairs of an existing node, in an add or an update. None resets or removes anything (safety.md 13).
 *
 * - `adopt`: writes the host's ownership marker file, the annotations and labels, and lists the host in MkeConfig.
 * - `wait-ready`: waits for the Node to become Ready by itself, then does the same as `adopt`.
 * - `start`: enables and starts the stopped service, then does the same as `adopt`.
 * - `restart`: restarts the service so that the Node registers, then does the same as `adopt`.
 */
export type RepairKind = "adopt" | "wait-ready" | "start" | "restart";

/**
 * What `update` does about drift (safety.md 12, 13). `finish` completes an interrupted join. `rebuild` removes the node
 * and joins it again under one lock, if docs/node-matrix.md allows both. `fail` requires manual repair.
 */
export type RepairAction = "nothing" | RepairKind | "finish" | "rebuild" | "fail";

const REPAIR_KINDS: readonly RepairAction[] = [
    "adopt",
    "wait-ready",
    "start",
    "restart",
] satisfies readonly RepairKind[];

export function isRepairKind(action: RepairAction): action is RepairKind {
    return REPAIR_KINDS.includes(action);
}
