/**
 * The user requests maintenance by changing the `maintenance.id` input. The provider then drains the node, runs the
 * user's commands and may reboot the host. An update can end before the maintenance has run, for example if the node
 * needs a repair first. The Pulumi state must then show that the maintenance is still due.
 *
 * `olds` and `outs` are the node's outputs before and after the update. Their `drift` field lists messages about how
 * the node differs from the program. `PENDING_MAINTENANCE` and `INTERRUPTED_MAINTENANCE` are two such messages.
 */
import type { StoredInputs } from "../model/inputs";
import { INTERRUPTED_MAINTENANCE, PENDING_MAINTENANCE, requestsMaintenance } from "../model/maintenance";
import { type NodeOutputs, withAddedDrift } from "./outputs";

/**
 * True if `maintenance.id` has changed, or if an earlier maintenance was interrupted. A node that is still joining is
 * new, and needs no maintenance.
 */
export function needsMaintenance(olds: NodeOutputs, newInputs: StoredInputs): boolean {
    return (
        olds.status !== "joining" &&
        (requestsMaintenance(olds, newInputs) || olds.drift.includes(INTERRUPTED_MAINTENANCE))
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

/** Adds `PENDING_MAINTENANCE` to the drift, and carries `INTERRUPTED_MAINTENANCE` over if `olds` has that message. */
export function withPendingMaintenance(outs: NodeOutputs, olds: NodeOutputs): NodeOutputs {
    const driftLines = [PENDING_MAINTENANCE, ...olds.drift.filter((line) => line === INTERRUPTED_MAINTENANCE)];
    return driftLines.filter((line) => !outs.drift.includes(line)).reduce(withAddedDrift, outs);
}
