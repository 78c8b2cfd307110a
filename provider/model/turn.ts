/** A turn is one node's part in a rollout: all of its changes, and the proof that it still works (safety.md 36). */
import type { NodeObject } from "./cluster";
import { MAINTENANCE_ANNOTATION } from "./maintenance";
import { UPGRADING_ANNOTATION } from "./upgrade";

const RESTARTING_ANNOTATION = "pulumi-mke/restarting";

/** From the mildest to the worst. `runtime`: containerd restarts. `restart`: k0s may stop. Only in a `reboot` do the pods stop too. */
export const DISRUPTIONS = ["none", "runtime", "restart", "reboot"] as const;

export type Disruption = (typeof DISRUPTIONS)[number];

/** On a Node, or the EtcdMember of a controller without one, until the turn has completed. They hold the other nodes back. */
export const TURN_ANNOTATIONS = {
    upgrade: UPGRADING_ANNOTATION,
    maintenance: MAINTENANCE_ANNOTATION,
    /** Its value is the stack, because a restart holds back only the nodes of the same program. */
    restart: RESTARTING_ANNOTATION,
} as const;

export type Work = keyof typeof TURN_ANNOTATIONS;

export const INTERRUPTED_SETTINGS = "an earlier change of its k0s settings was interrupted";
export const UNPROVEN_CHANGE = "the node has not passed its health checks since its last change";

export function unfinishedWork(object: Pick<NodeObject, "annotations"> | undefined): Work[] {
    return (Object.keys(TURN_ANNOTATIONS) as Work[]).filter(
        (work) => object?.annotations[TURN_ANNOTATIONS[work]] !== undefined,
    );
}
