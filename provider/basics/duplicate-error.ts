import { MkeError } from "./errors";

/**
 * Keeps Pulumi from printing an error twice. For a failed `read` or `delete`, it logs `${error}: ${error.stack}` and
 * also reports the message as the resource's error. An MkeError's message is complete, so the logged copy is reduced to
 * "<name>: failed; see the error for details". Any other error is a bug and keeps its stack. `name`: the resource's
 * name.
 */
export async function withoutDuplicateError<T>(name: string, operation: () => Promise<T>): Promise<T> {
    try {
        return await operation();
    } catch (error) {
        if (error instanceof MkeError) {
            Object.defineProperties(error, {
                toString: { value: () => name },
                stack: { value: "failed; see the error for details", configurable: true },
            });
        }
        throw error;
    }
}
