import { type ErrorDetails, InputError } from "../provider/basics/errors";
import { discardManifest } from "./manifest";

/** A mistake in the program, found while it runs. It aborts the program's declarations. */
export class ProgramError extends InputError {
    constructor(details: Omit<ErrorDetails, "stage">) {
        super({ stage: "validating the Pulumi program", ...details });
        showPlainly(this);
        discardManifest();
    }
}

/**
 * Pulumi shows such an error by its message alone, as it does its own `RunError`, which `RunError.isInstance` knows by this mark;
 * other errors come with their stack and all that hangs on them.
 */
export function showPlainly<T extends Error>(error: T): T {
    Object.defineProperty(error, "__pulumiRunError", { value: true });
    error.stack = error.message;
    return error;
}
