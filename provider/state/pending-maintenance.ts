/**
 * The user requests maintenance by changing the `maintenance.id` input. The provider then drains the node, runs the
 * user's commands and may reboot the host. An update can end before the maintenance has run, for example if the node
 * needs a repair first. The Pulumi state must then show that the maintenance is still due.
 *
 * `olds` and `outs` are the node's outputs before and after the update.
 */
import { driftOf, hasDrift } from "../model/drift";
import type { StoredInputs } from "../model/inputs";
import { requestsMaintenance } from "../model/rollout/maintenance";
import type { RawObject } from "../model/raw-object";
import { type NodeOutputs, withDriftOnce } from "./outputs";

/**
 * True if `maintenance.id` has changed, or if an earlier maintenance was interrupted. A node that is still joining is
 * new, and needs no maintenance.
 */
export function needsMaintenance(olds: NodeOutputs, newInputs: StoredInputs | RawObject): boolean {
    return (
        olds.status !== "joining" &&
        (requestsMaintenance(olds, newInputs) || hasDrift(olds.drift, "maintenance-interrupted"))
    );
}

/**
 * The inputs for an update that does not perform the maintenance yet. They keep the old `maintenance.id`, so that the
 * next `diff` still finds the change.
 */
export function withoutNewMaintenance(newInputs: StoredInputs, olds: NodeOutputs): StoredInputs {
    if (!requestsMaintenance(olds, newInputs)) return newInputs;
    const { maintenance: _, ...otherInputs } = newInputs;
    return olds.maintenance === undefined ? otherInputs : { ...otherInputs, maintenance: olds.maintenance };
}

/** Records a pending maintenance in the drift. An interrupted maintenance in `olds` stays recorded too. */
export function withPendingMaintenance(outs: NodeOutputs, olds: NodeOutputs): NodeOutputs {
    const pending = withDriftOnce(outs, driftOf("maintenance-pending"));
    const wasInterrupted = hasDrift(olds.drift, "maintenance-interrupted");
    return wasInterrupted ? withDriftOnce(pending, driftOf("maintenance-interrupted")) : pending;
}
