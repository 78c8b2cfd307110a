import { type ErrorDetails, InputError } from "../provider/basics/errors";
import { discardManifest } from "./manifest";

/**
 * A mistake in the user's Pulumi program, found while it runs. Constructing this error discards the manifest (the list
 * of declared nodes), because an incomplete list would make the nodes not yet declared look removed.
 */
export class ProgramError extends InputError {
    constructor(details: Omit<ErrorDetails, "stage">) {
        super({ stage: "validating the Pulumi program", ...details });
        withoutStackTrace(this);
        discardManifest();
    }
}

/**
 * Makes Pulumi print only the error's message, without its stack and properties. `__pulumiRunError` is the flag by
 * which Pulumi recognises its own `RunError`.
 */
export function withoutStackTrace<T extends Error>(error: T): T {
    Object.defineProperty(error, "__pulumiRunError", { value: true });
    error.stack = error.message;
    return error;
}
