/** The hidden inputs from which later runs tell which batch a node belongs to (decide/inventory/batches.ts). */
import type { StoredNode } from "../decide/inventory/stored-nodes";
import { APART_INPUT, DEPARTING_INPUT, DEPARTING_TOKENS_INPUT } from "../model/program/hidden-inputs";
import { MANIFEST_INPUT, ownersOf, parseManifest } from "../model/program/manifest";
import { type RawObject, stringify } from "../model/raw-object";

export class BatchNotes {
    /** By the owner of each node that this run has given `DEPARTING_INPUT`: that input. */
    private readonly departingByCarrier = new Map<string, readonly string[]>();

    /** `unlisted` has the stored nodes that the manifests so far have dropped. */
    noteOn(inputs: RawObject, unlisted: readonly StoredNode[]): RawObject {
        if (!(MANIFEST_INPUT in inputs)) return {};
        const departing = [...new Set(unlisted.map(({ owner }) => owner))].sort();
        const tokens = unlisted.flatMap(({ token }) => token ?? []).sort();
        const listed = new Set(parseManifest(inputs[MANIFEST_INPUT]).flatMap(ownersOf));
        const mistaken = [...this.departingByCarrier]
            .filter(([, owners]) => owners.some((owner) => listed.has(owner)))
            .map(([carrier]) => carrier);
        if (departing.length > 0) this.departingByCarrier.set(stringify(inputs["owner"]), departing);
        return {
            ...(departing.length > 0 && { [DEPARTING_INPUT]: departing }),
            ...(tokens.length > 0 && { [DEPARTING_TOKENS_INPUT]: tokens }),
            ...(mistaken.length > 0 && { [APART_INPUT]: mistaken.sort() }),
        };
    }
}
