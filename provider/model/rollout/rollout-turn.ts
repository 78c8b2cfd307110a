/**
 * A "turn" is one node's step in a rolling update: its upgrade, maintenance or restart, followed by the health checks
 * that it must pass before the rollout continues (safety.md 36).
 */
import type { NodeObject } from "../cluster";
import { MAINTENANCE_ANNOTATION } from "./maintenance";
import { NODE_UPGRADING_ANNOTATION } from "../versions/upgrade";

const RESTARTING_ANNOTATION = "pulumi-mke/restarting";

/**
 * How much a change disrupts a node, in increasing order.
 * - "runtime": containerd restarts, and the pods keep running.
 * - "restart": k0s may stop, and the pods keep running.
 * - "reboot": the pods stop too.
 */
export const DISRUPTION_LEVELS = ["none", "runtime", "restart", "reboot"] as const;

export type Disruption = (typeof DISRUPTION_LEVELS)[number];

/**
 * Annotations that mark a node's turn as unfinished, which blocks updates of other nodes. They are set on the Node, or
 * on the EtcdMember of a controller that has no Node.
 */
export const TURN_ANNOTATIONS = {
    upgrade: NODE_UPGRADING_ANNOTATION,
    maintenance: MAINTENANCE_ANNOTATION,
    /** The value names the Pulumi stack, because an unfinished restart blocks only the nodes of that stack. */
    restart: RESTARTING_ANNOTATION,
} as const;

export type TurnKind = keyof typeof TURN_ANNOTATIONS;

export function listUnfinishedUpdates(object: Pick<NodeObject, "annotations"> | undefined): TurnKind[] {
    return (Object.keys(TURN_ANNOTATIONS) as TurnKind[]).filter(
        (kind) => object?.annotations[TURN_ANNOTATIONS[kind]] !== undefined,
    );
}
