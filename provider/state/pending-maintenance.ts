import type { StoredInputs } from "../model/inputs";
import { INTERRUPTED_MAINTENANCE, PENDING_MAINTENANCE, requestsMaintenance } from "../model/maintenance";
import { type NodeOutputs, withAddedDrift } from "./outputs";

/**
 * Whether maintenance (draining the node, running commands on it and possibly rebooting it) is due: `maintenance.id`
 * has changed, or an earlier attempt was interrupted. A node that is still joining is new, and needs none.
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

/** Records in `drift` that the update has ended with the maintenance still pending. */
export function withPendingMaintenance(outs: NodeOutputs, olds: NodeOutputs): NodeOutputs {
    const driftLines = [PENDING_MAINTENANCE, ...olds.drift.filter((line) => line === INTERRUPTED_MAINTENANCE)];
    return driftLines.filter((line) => !outs.drift.includes(line)).reduce(withAddedDrift, outs);
}
