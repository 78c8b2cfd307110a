/** Turns the inputs of a preview, which may hold unknown values, into inputs for a dry run. */
import { shortList } from "../basics/text";
import type { Skipped } from "../decide/plans/dependents";
import { completeInputs } from "../inputs/check";
import { withLogins } from "../inputs/controllers";
import { NODE_FIELDS } from "../inputs/schema";
import { type Bag, bagOf, holdsUnknown, isBag } from "../model/bag";
import type { ControllerAddress, NodeInputs, NodeKind } from "../model/inputs";
import { controllersIn } from "../run/known-controllers";

/** A short connection timeout, because Pulumi waits for each `check` before it shows the next resource. */
const CONNECT_SECONDS = 10;

/** A dry run can proceed while these inputs are unknown. An unknown `cluster` is filled in by `knownInputs`. */
const OPTIONAL = [
    ...["cluster", "labels", "taints", "startupTaints", "files", "environment", "k0sConfig", "registry"],
    ...["hooks", "backup", "lock", "mke", "timeouts", "restartTriggers", "maintenance"],
];

/** Returns the reason to skip the dry run if a required input is unknown. */
export function missingInputs(given: Bag): Skipped | undefined {
    const unknown = Object.keys({ ...NODE_FIELDS.controller, ...NODE_FIELDS.worker }).filter(
        (name) => !OPTIONAL.includes(name) && holdsUnknown(given[name]),
    );
    if (unknown.length === 0) return undefined;
    const isNewMachine = unknown.includes("host") || unknown.includes("triggers");
    const names = shortList(unknown.map((name) => `\`${name}\``));
    return { skipped: `${names} not known yet${isNewMachine ? "; its machine may not exist yet" : ""}` };
}

/** The controllers in `cluster` whose address and credentials are known. */
export function knownControllers(given: Bag): ControllerAddress[] {
    return controllersIn(withLogins(given)["cluster"], []);
}

/** Unknown values are replaced by those of `fallback`, or else by the defaults. */
export function knownInputs(kind: NodeKind, given: Bag, fallback: Bag = {}): NodeInputs {
    const listed = knownControllers(given);
    const controllers = listed.length > 0 ? listed : knownControllers(fallback);
    const stored = bagOf(fallback["cluster"]);
    const { connection: _, ...settings } = isBag(given["cluster"]) ? withKnown(given["cluster"], stored) : stored;
    return completeInputs(kind, { ...withKnown(given, fallback), cluster: { ...settings, controllers } });
}

function withKnown(given: Bag, fallback: Bag): Bag {
    const entries = Object.entries(given).map(([name, value]) => [name, holdsUnknown(value) ? fallback[name] : value]);
    return Object.fromEntries(entries) as Bag;
}

/** A preview waits neither for a machine to boot nor for a transient state to pass. */
export function withoutWaiting(inputs: NodeInputs): NodeInputs {
    const { timeouts } = inputs;
    return { ...inputs, timeouts: { ...timeouts, connect: Math.min(timeouts.connect, CONNECT_SECONDS), ready: 0 } };
}
