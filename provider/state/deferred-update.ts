import { NODE_FIELDS } from "../inputs/schema";
import type { Bag } from "../model/bag";
import type { GivenInputs } from "../model/inputs";
import { PENDING_MAINTENANCE } from "../model/maintenance";
import { withOldInputsSecret } from "./failed-update";
import { inputsOf, type NodeOutputs, withAddedDrift } from "./outputs";

export const DEFERRED_UPDATE = "an update of this node was deferred";

/** These inputs only specify how to reach and identify the node, so their new values are always stored. */
const ACCESS = ["connection", "cluster", "owner"];

/**
 * The inputs to store for a deferred update: one that succeeds with a warning and leaves the change to a later run.
 * Unapplied inputs keep their old values, so that the next `diff` finds the same change.
 */
export function withoutUnapplied(given: GivenInputs, olds: NodeOutputs): GivenInputs {
    const previous: Bag = { ...inputsOf(olds) };
    const unapplied = Object.entries(NODE_FIELDS.controller)
        .filter(([name, { effect }]) => effect === "update" && !ACCESS.includes(name))
        .map(([name]) => [name, previous[name]] as const);
    return { ...given, ...Object.fromEntries(unapplied) };
}

/**
 * Keeps the `drift` entries of deferred work across a refresh, which sees only the stored inputs and could not detect
 * that work again.
 */
export function withDeferrals(found: NodeOutputs, stored: NodeOutputs): NodeOutputs {
    return [DEFERRED_UPDATE, PENDING_MAINTENANCE]
        .filter((line) => stored.drift.includes(line) && !found.drift.includes(line))
        .reduce(withAddedDrift, found);
}

/**
 * Marks the retained old input values as secret, because they may originally have been secrets. Call this last, because
 * the result is in Pulumi's wire format.
 */
export function withUnappliedSecret(outs: NodeOutputs, given: GivenInputs): NodeOutputs {
    if (outs.drift.length === 0) return outs;
    return withOldInputsSecret({ ...outs }, { ...given }) as unknown as NodeOutputs;
}
