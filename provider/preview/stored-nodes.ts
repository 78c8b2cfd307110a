/** The stored manifest does not follow `pulumi state delete` or resource options, so a departure is confirmed in the stack's state. */
import { engineAddress } from "../basics/engine";
import { normalAddress } from "../model/addresses";
import type { NodeKind } from "../model/inputs";
import { partsOf, urnOf } from "../model/owner";
import type { Departure } from "./departures";

const NODE_TYPE = /mke:(Controller|Worker)Node::/;

/** What Pulumi's delete does to a node that has left the program. */
export type Outcome = "erased" | "retained" | "released";

export type OutcomeOf = (kind: NodeKind, departure: Departure) => Outcome;

const UNCONFIRMED: OutcomeOf = () => "erased";

/** `witness`: a node that is known to be stored. If the CLI shows a state without it, or none, the worst is assumed. */
export async function readOutcomes(kind: NodeKind, witness: string): Promise<OutcomeOf> {
    if (engineAddress(process.argv) === undefined) return UNCONFIRMED;
    // Most previews have no departures, and load no adapter.
    const { storedResources } =
        require("../adapters/local/stack-state") as typeof import("../adapters/local/stack-state");
    const all = (await storedResources(partsOf(witness).stack)) ?? [];
    const byUrn = new Map(all.map((one) => [one.urn, one]));
    if (!byUrn.has(urnOf(witness, kind))) return UNCONFIRMED;
    // `pulumi state rename` changes the URN alone.
    const nodes = all.filter(({ urn }) => NODE_TYPE.test(urn));
    const byHost = new Map(nodes.map((one) => [normalAddress(String(one.host)), one]));
    return (ownKind, { owner, host }) => {
        const resource =
            byUrn.get(urnOf(owner, ownKind)) ?? (host === undefined ? undefined : byHost.get(normalAddress(host)));
        if (resource === undefined) return "released";
        return resource.retainOnDelete ? "retained" : "erased";
    };
}
