import { MkeError } from "./errors";

/**
 * Keeps Pulumi from printing an error twice. When `read` or `delete` fails, Pulumi logs `${error}: ${error.stack}`, and
 * then also reports `error.message` as the resource's error.
 *
 * An MkeError is an expected failure, and its message is all that the user needs. Overriding `toString` and `stack`
 * shortens the logged copy to "c1: failed; see the error for details", where c1 is the resource's `name`. Any other
 * error is a bug, and keeps its stack.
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
