/**
 * Reads the stack's state to find out what will happen to a node that was removed from the program (a "departure"). The
 * node list that the last `up` stored is not enough: it reflects neither `pulumi state delete` nor `retainOnDelete`.
 */
import { normalizeAddress } from "../model/addresses";
import type { NodeKind } from "../model/inputs";
import { buildNodeUrn } from "../model/owner";
import { isObject } from "../model/raw-object";
import { readStoredResources } from "../operations/reconcile/stored-outputs";
import type { Run } from "../run/run";
import type { Departure } from "./departures";

const NODE_TYPE = /mke:(Controller|Worker)Node::/;

/**
 * `erased`: the host is reset. `retained`: the resource has `retainOnDelete`. `released`: the resource is no longer in
 * the state.
 */
export type DepartureOutcome = "erased" | "retained" | "released";

export type OutcomeLookup = (
    kind: NodeKind,
    departure: Departure,
) => Pick<Departure, "storedDrain"> & { readonly outcome: DepartureOutcome };

const ASSUME_ERASED: OutcomeLookup = () => ({ outcome: "erased" });

/**
 * `knownOwner` identifies a node that is certainly in the state. If the Pulumi CLI returns no state, or a state without
 * that node, every departure is assumed to be erased.
 */
export async function readDepartureOutcomes(run: Run, kind: NodeKind, knownOwner: string): Promise<OutcomeLookup> {
    const resources = (await readStoredResources(run, knownOwner)) ?? [];
    const byUrn = new Map(resources.map((stored) => [stored.urn, stored]));
    if (!byUrn.has(buildNodeUrn(knownOwner, kind))) return ASSUME_ERASED;
    // Also match by host, because `pulumi state rename` changes the URN but not the stored `owner` from which the URN
    // is derived here.
    const nodes = resources.filter(({ urn }) => NODE_TYPE.test(urn));
    const byHost = new Map(nodes.map((stored) => [normalizeAddress(String(stored.outputs["host"])), stored]));
    return (departureKind, { owner, host }) => {
        const resource =
            byUrn.get(buildNodeUrn(owner, departureKind)) ??
            (host === undefined ? undefined : byHost.get(normalizeAddress(host)));
        if (resource === undefined) return { outcome: "released" };
        // A secret `drain` is exported as ciphertext, which has none of its fields.
        const { drain } = resource.outputs;
        const storedDrain = isObject(drain) && "enabled" in drain ? drain : undefined;
        return { outcome: resource.retainOnDelete ? "retained" : "erased", storedDrain };
    };
}
