/** Validates the few inputs that the provider's `check` cannot judge. */
import { isDeepStrictEqual } from "node:util";
import { describeExcess } from "../provider/inputs/limits";
import { NODE_SHAPES } from "../provider/inputs/schema";
import type { Shape } from "../provider/inputs/shape";
import { isMissing, isObject, type RawObject, UNKNOWN } from "../provider/model/raw-object";
import { migrateInputs } from "../provider/state/migrations";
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

/**
 * Rejects the values that a migration would change, and returns `drain`, whose Outputs are validated when they resolve.
 * `check` migrates such values, because it cannot tell a program's from the stored ones that `ignoreChanges` hands back.
 */
export function requireCurrentInputs(name: string, args: Pick<NodeArgs, "drain">): Pick<NodeArgs, "drain"> {
    const validate = (path: string, inputs: RawObject): void => {
        if (isDeepStrictEqual(migrateInputs(inputs), inputs)) return;
        NODE_SHAPES.controller(inputs, "", (property, reason) => property === path && throwInvalid(name, path, reason));
    };
    // A name is validated without its value, which may be unknown in a preview.
    for (const [input, value] of Object.entries(args)) if (!isMissing(value)) validate(input, { [input]: UNKNOWN });
    const validateField = ([field, input]: [string, unknown]): [string, unknown] => {
        const validateValue = (value: unknown): void => validate(`drain.${field}`, { drain: { [field]: value } });
        if (!isMissing(input)) validateValue(UNKNOWN);
        return [field, validateInput(name, field, input, validateValue)];
    };
    const drain = mapInput(args.drain, (fields: unknown) =>
        isObject(fields) ? Object.fromEntries(Object.entries(fields).map(validateField)) : fields,
    );
    return drain === undefined ? {} : { drain: drain as NonNullable<NodeArgs["drain"]> };
}
