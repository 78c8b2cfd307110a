/** Validates the few inputs that the provider's `check` cannot judge. */
import { describeExcess } from "../provider/inputs/limits";
import { DATA_LOSS_FIELDS } from "../provider/inputs/retired-inputs";
import type { Shape } from "../provider/inputs/shape";
import { isMissing, isObject } from "../provider/model/raw-object";
import type { NodeArgs } from "./args";
import { mapInput } from "./map-input";
import { ProgramError } from "./program-error";

/** Returns the input of the resource `name`. Throws at once for an invalid plain value, and otherwise when it resolves. */
export function validateInput<T>(name: string, path: string, input: T, shape: Shape): T {
    return mapInput(input, (value) => {
        if (isMissing(value)) return value;
        shape(value, path, (property, reason) => throwInvalid(name, property, reason));
        return value;
    }) as T;
}

/** Throws before Pulumi serialises an input that exceeds a limit. `check` measures what Outputs resolve to. */
export function requireWithinLimits(name: string, args: object): void {
    for (const [property, value] of Object.entries(args)) {
        const excess = describeExcess(property, value);
        if (excess !== undefined) throwInvalid(name, property, excess);
    }
}

function throwInvalid(name: string, property: string, reason: string): never {
    throw new ProgramError({ what: `invalid inputs of ${JSON.stringify(name)}: \`${property}\` ${reason}` });
}

/** `check` migrates the retired values instead of refusing them, because `ignoreChanges` hands it stored ones too. */
export function validateDrain(name: string, { drain }: Pick<NodeArgs, "drain">): Pick<NodeArgs, "drain"> {
    if (drain === undefined) return {};
    const validated = mapInput(drain, (fields: unknown) => {
        if (!isObject(fields)) return fields;
        const entries = Object.entries(DATA_LOSS_FIELDS)
            .filter(([field]) => field in fields)
            .map(([field, { shape }]) => [field, validateInput(name, `drain.${field}`, fields[field], shape)] as const);
        return { ...fields, ...Object.fromEntries(entries) };
    });
    return { drain: validated as typeof drain };
}
