import { hasPoolConcurrency } from "../model/options/defaults";
import { type RawObject, isObject } from "../model/raw-object";
import { parseOwner } from "../model/program/owner";

/**
 * Defaults that have changed, with the values that earlier releases stored. The state does not distinguish a default
 * from an explicit value, so without this table a package upgrade would update every node. Add an entry whenever a
 * default changes; the tests of recorded states (test/scenes/states) reveal a missing one.
 */
const CHANGED_DEFAULTS: readonly ChangedDefault[] = [
    // Release 0.1.0 had a shorter API timeout.
    { input: "timeouts", field: "api", oldDefault: 180, isDefault: (value) => value === 600 },
    // Release 0.1.0 did not check the clock skew.
    { input: "preflight", field: "maxClockSkew", oldDefault: undefined, isDefault: (value) => value === 30 },
    // Releases up to 0.15.0 drained one node at a time, whatever `maxUnavailable` was.
    { input: "drain", field: "concurrency", oldDefault: 1, isDefault: (_, inputs) => hasPoolConcurrency(inputs) },
];

interface ChangedDefault {
    readonly input: string;
    readonly field: string;
    readonly oldDefault: unknown;
    /** Whether the program's value is the current default. */
    readonly isDefault: (value: unknown, programInputs: RawObject) => boolean;
}

/**
 * Replaces an old default in the stored inputs with the current default, if the program has the current one. As a side
 * effect, an explicit change of `timeouts.api` from 180 to 600 shows no diff, and is stored with the next other change.
 */
export function withCurrentDefaults(storedInputs: RawObject, programInputs: RawObject): RawObject {
    let inputs = storedInputs;
    for (const { input, field, oldDefault, isDefault } of CHANGED_DEFAULTS) {
        const stored = inputs[input];
        const desired = programInputs[input];
        if (!isObject(stored) || !isObject(desired)) continue;
        const isChangeOfDefault = stored[field] === oldDefault && isDefault(desired[field], programInputs);
        if (isChangeOfDefault) inputs = { ...inputs, [input]: { ...stored, [field]: desired[field] } };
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
