/**
 * How `create` or `update` repairs a host that has already joined the cluster. These repairs never reset the host or
 * remove the node (safety.md 13).
 *
 * - `adopt`: records the owning Pulumi resource in a file on the host, and sets the Node's annotations and labels. On
 *   an MKE cluster, also lists the host in MkeConfig, the custom resource that holds MKE's configuration.
 * - `wait-ready`: waits for the Node to become Ready by itself, then does the same as `adopt`.
 * - `start`: enables and starts the stopped service, then does the same as `adopt`.
 * - `restart`: restarts the service so that the Node registers, then does the same as `adopt`.
 */
export type RepairKind = (typeof REPAIR_KINDS)[number];

/**
 * What `update` does about drift (safety.md 12, 13). Besides the repairs above:
 *
 * - `finish`: completes an interrupted join.
 * - `rebuild`: removes the node and joins it again, without releasing the lock in between. node-matrix.md must
 *   allow both the removal and the join for the host's state.
 * - `fail`: reports an error, because the node needs manual repair.
 */
export type RepairAction = "nothing" | RepairKind | "finish" | "rebuild" | "fail";

const REPAIR_KINDS = ["adopt", "wait-ready", "start", "restart"] as const;

export function isRepairKind(action: RepairAction): action is RepairKind {
    return REPAIR_KINDS.some((kind) => kind === action);
}
