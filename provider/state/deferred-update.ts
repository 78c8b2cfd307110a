import { NODE_FIELDS } from "../inputs/schema";
import type { Bag } from "../model/bag";
import type { GivenInputs } from "../model/inputs";
import { PENDING_MAINTENANCE } from "../model/maintenance";
import { withOldInputsSecret } from "./failed-update";
import { inputsOf, type NodeOutputs, withAddedDrift } from "./outputs";

export const DEFERRED_UPDATE = "an update of this node was deferred";

/** These describe how to reach the node, and not what it runs with. */
const ACCESS = ["connection", "cluster", "owner"];

/** The inputs to store for a deferred update. Those that it has not applied stay as they were, so the next update sees the same difference. */
export function withoutUnapplied(given: GivenInputs, olds: NodeOutputs): GivenInputs {
    const previous: Bag = { ...inputsOf(olds) };
    const unapplied = Object.entries(NODE_FIELDS.controller)
        .filter(([name, { effect }]) => effect === "update" && !ACCESS.includes(name))
        .map(([name]) => [name, previous[name]] as const);
    return { ...given, ...Object.fromEntries(unapplied) };
}

/** A refresh cannot see that the program asks for more than the stored inputs, so it keeps the drift that records a deferral. */
export function withDeferrals(found: NodeOutputs, stored: NodeOutputs): NodeOutputs {
    return [DEFERRED_UPDATE, PENDING_MAINTENANCE]
        .filter((line) => stored.drift.includes(line) && !found.drift.includes(line))
        .reduce(withAddedDrift, found);
}

/** Call last: the result is in Pulumi's wire format. */
export function withUnappliedSecret(outs: NodeOutputs, given: GivenInputs): NodeOutputs {
    if (outs.drift.length === 0) return outs;
    return withOldInputsSecret({ ...outs }, { ...given }) as unknown as NodeOutputs;
}
