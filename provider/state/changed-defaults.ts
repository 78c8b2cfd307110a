import { type RawObject, isObject } from "../model/raw-object";
import { parseOwner } from "../model/program/owner";

/**
 * Defaults that have changed, with the values that earlier releases stored. The state does not distinguish a default
 * from an explicit value, so without this table a package upgrade would update every node. Add an entry whenever a
 * default changes; the tests of recorded states (test/scenes/states) reveal a missing one.
 */
const CHANGED_DEFAULTS = [
    // Release 0.1.0 had a shorter API timeout.
    { input: "timeouts", field: "api", oldDefaults: [180] as readonly unknown[], currentDefault: 600 },
    // Release 0.1.0 did not check the clock skew.
    {
        input: "preflight",
        field: "maxClockSkew",
        oldDefaults: [undefined] as readonly unknown[],
        currentDefault: 30,
    },
] as const;

/**
 * Replaces an old default in the stored inputs with the current default, if the program has the current one. As a side
 * effect, an explicit change of `timeouts.api` from 180 to 600 shows no diff, and is stored with the next other change.
 */
export function withCurrentDefaults(storedInputs: RawObject, programInputs: RawObject): RawObject {
    let inputs = storedInputs;
    for (const { input, field, oldDefaults, currentDefault } of CHANGED_DEFAULTS) {
        const stored = inputs[input];
        const desired = programInputs[input];
        if (!isObject(stored) || !isObject(desired)) continue;
        const isChangeOfDefault = desired[field] === currentDefault && oldDefaults.includes(stored[field]);
        if (isChangeOfDefault) inputs = { ...inputs, [input]: { ...stored, [field]: currentDefault } };
    }
    return inputs;
}

/**
 * `owner` identifies a node's resource, and in 0.1.0 it lacked the types of the resource's parents. Returns the
 * program's owner if that is the only difference, so that it causes no diff. This applies only to state from 0.1.0,
 * which has no `origin`; in later state, the difference means that the node has moved into a component.
 */
export function migrateOwner({ owner, origin }: RawObject, programInputs: RawObject): unknown {
    const currentOwner = programInputs["owner"];
    if (typeof currentOwner !== "string") return owner;
    const { stack, parents, name } = parseOwner(currentOwner);
    // Releases up to 0.12.0 wrote no separator before a name that contains `::`.
    return owner === `${stack}/${name}` && (origin === undefined || parents === "") ? currentOwner : owner;
}
