/** The hidden inputs from which later runs tell which batch a node belongs to (decide/inventory/batches.ts). */
import { APART_INPUT, DEPARTING_INPUT } from "../model/program/hidden-inputs";
import { MANIFEST_INPUT, ownersOf, parseManifest } from "../model/program/manifest";
import { type RawObject, stringify } from "../model/raw-object";

export class BatchNotes {
    /** By the owner of each node that this run has given `DEPARTING_INPUT`: that input. */
    private readonly departingByCarrier = new Map<string, readonly string[]>();

    /** `departing` has the owners of the stored nodes that the manifests so far have dropped. */
    noteOn(inputs: RawObject, departing: readonly string[]): RawObject {
        if (!(MANIFEST_INPUT in inputs)) return {};
        const listed = new Set(parseManifest(inputs[MANIFEST_INPUT]).flatMap(ownersOf));
        const mistaken = [...this.departingByCarrier]
            .filter(([, owners]) => owners.some((owner) => listed.has(owner)))
            .map(([carrier]) => carrier);
        if (departing.length > 0) this.departingByCarrier.set(stringify(inputs["owner"]), departing);
        return {
            ...(departing.length > 0 && { [DEPARTING_INPUT]: departing }),
            ...(mistaken.length > 0 && { [APART_INPUT]: mistaken.sort() }),
        };
    }
}
