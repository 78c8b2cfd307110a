/** An update treats a new label like one that was deleted by hand. The preview must tell the two apart. */
import { type Drift, includesDrift } from "../../model/drift";
import type { InputChanges } from "./changes";
import type { Facts } from "./facts";
import { decideRepair } from "./update";

/** The inputs that a repair compares with the node. */
const COMPARED_INPUTS = [
    "k0sConfig",
    "installFlags",
    "environment",
    "files",
    "labels",
    "annotations",
    "taints",
] as const;

/** Returns the inputs that the program has edited, and the part of `drift` that the node has without those edits. */
export function separateEdits(
    facts: Facts,
    drift: readonly Drift[],
    { previous, changed }: InputChanges,
): { readonly edited: readonly string[]; readonly drift: readonly Drift[] } {
    const edited = COMPARED_INPUTS.filter((name) => changed.includes(name));
    if (edited.length === 0 || drift.length === 0) return { edited, drift };
    const inputs = { ...facts.inputs, ...Object.fromEntries(edited.map((name) => [name, previous[name]])) };
    const earlierDrift = decideRepair({ ...facts, inputs })?.drift ?? [];
    return { edited, drift: drift.filter((entry) => includesDrift(earlierDrift, entry)) };
}
