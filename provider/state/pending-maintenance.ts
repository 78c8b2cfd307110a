import type { GivenInputs } from "../model/inputs";
import { INTERRUPTED_MAINTENANCE, PENDING_MAINTENANCE, requestsMaintenance } from "../model/maintenance";
import { type NodeOutputs, withAddedDrift } from "./outputs";

/** A node that is still joining counts as new, and a new node needs no maintenance. */
export function needsMaintenance(olds: NodeOutputs, given: GivenInputs): boolean {
    return (
        olds.status !== "joining" && (requestsMaintenance(olds, given) || olds.drift.includes(INTERRUPTED_MAINTENANCE))
    );
}

/**
 * The inputs for an update that does not perform the maintenance yet. They keep the old `maintenance.id`, so that the
 * next `diff` still finds the change.
 */
export function withoutNewMaintenance(given: GivenInputs, olds: NodeOutputs): GivenInputs {
    if (!requestsMaintenance(olds, given)) return given;
    const { maintenance: _, ...others } = given;
    return olds.maintenance === undefined ? others : { ...others, maintenance: olds.maintenance };
}

/** Records in `drift` that the update has ended with the maintenance still pending. */
export function withPendingMaintenance(outs: NodeOutputs, olds: NodeOutputs): NodeOutputs {
    const lines = [PENDING_MAINTENANCE, ...olds.drift.filter((line) => line === INTERRUPTED_MAINTENANCE)];
    return lines.filter((line) => !outs.drift.includes(line)).reduce(withAddedDrift, outs);
}
