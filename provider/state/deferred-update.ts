import { NODE_FIELDS } from "../inputs/schema";
import { driftOf, type FixedDriftKind, hasDrift } from "../model/drift";
import type { RawObject } from "../model/raw-object";
import type { StoredInputs } from "../model/inputs";
import { markOldInputsSecret } from "./failed-update";
import { inputsFromOutputs, type NodeOutputs, withDriftOnce } from "./outputs";

const DEFERRED_WORK: readonly FixedDriftKind[] = ["update-deferred", "maintenance-pending"];

/** These inputs only specify how to reach and identify the node, so their new values are always stored. */
const ACCESS_INPUTS = ["connection", "cluster", "owner"];

/**
 * The inputs to store for a deferred update: one that succeeds with a warning and leaves the change to a later run.
 * Unapplied inputs keep their old values, so that the next `diff` finds the same change.
 */
export function revertUnappliedInputs(newInputs: StoredInputs, olds: NodeOutputs): StoredInputs {
    const previousInputs: RawObject = { ...inputsFromOutputs(olds) };
    const revertedEntries = Object.entries(NODE_FIELDS.controller)
        .filter(([name, { effect }]) => effect === "update" && !ACCESS_INPUTS.includes(name))
        .map(([name]) => [name, previousInputs[name]] as const);
    return { ...newInputs, ...Object.fromEntries(revertedEntries) };
}

/**
 * Keeps the `drift` entries of deferred work across a refresh, which sees only the stored inputs and could not detect
 * that work again.
 */
export function keepDeferredDrift(refreshedOutputs: NodeOutputs, storedOutputs: NodeOutputs): NodeOutputs {
    return DEFERRED_WORK.filter((kind) => hasDrift(storedOutputs.drift, kind))
        .map(driftOf)
        .reduce(withDriftOnce, refreshedOutputs);
}

/**
 * Marks the retained old input values as secret, because they may originally have been secrets. Call this last, because
 * the result is in Pulumi's wire format.
 */
export function markRetainedInputsSecret(
    outs: NodeOutputs,
    newInputs: StoredInputs,
    isHandedOver = false,
): NodeOutputs {
    if (outs.drift.length === 0 && !isHandedOver) return outs;
    return markOldInputsSecret({ ...outs }, { ...newInputs }) as unknown as NodeOutputs;
}
