/**
 * Reads the stack's state to find out what will happen to a node that was removed from the program (a "departure"). The
 * node list that the last `up` stored is not enough: it reflects neither `pulumi state delete` nor `retainOnDelete`.
 */
import { engineAddress } from "../basics/engine";
import { normalAddress } from "../model/addresses";
import type { NodeKind } from "../model/inputs";
import { partsOf, urnOf } from "../model/owner";
import type { Departure } from "./departures";

const NODE_TYPE = /mke:(Controller|Worker)Node::/;

/**
 * `erased`: the host is reset. `retained`: the resource has `retainOnDelete`. `released`: the resource is no longer in
 * the state.
 */
export type Outcome = "erased" | "retained" | "released";

export type OutcomeOf = (kind: NodeKind, departure: Departure) => Outcome;

const UNCONFIRMED: OutcomeOf = () => "erased";

/**
 * `knownOwner` identifies a node that is certainly in the state. If the Pulumi CLI returns no state, or a state without
 * that node, every departure is assumed to be erased.
 */
export async function readOutcomes(kind: NodeKind, knownOwner: string): Promise<OutcomeOf> {
    if (engineAddress(process.argv) === undefined) return UNCONFIRMED;
    // Loaded on demand, because most previews have no departures.
    const { storedResources } =
        require("../adapters/local/stack-state") as typeof import("../adapters/local/stack-state");
    const all = (await storedResources(partsOf(knownOwner).stack)) ?? [];
    const byUrn = new Map(all.map((one) => [one.urn, one]));
    if (!byUrn.has(urnOf(knownOwner, kind))) return UNCONFIRMED;
    // Also match by host, because `pulumi state rename` changes the URN but not the stored `owner` from which the URN
    // is derived here.
    const nodes = all.filter(({ urn }) => NODE_TYPE.test(urn));
    const byHost = new Map(nodes.map((one) => [normalAddress(String(one.host)), one]));
    return (ownKind, { owner, host }) => {
        const resource =
            byUrn.get(urnOf(owner, ownKind)) ?? (host === undefined ? undefined : byHost.get(normalAddress(host)));
        if (resource === undefined) return "released";
        return resource.retainOnDelete ? "retained" : "erased";
    };
}
