import { isFailure } from "./errors";

const POINTER = "failed; see the error for details";

/**
 * Keeps Pulumi from printing an error twice. When `read` or `delete` fails, Pulumi logs `${error}: ${error.stack}`, and
 * then also reports `error.message` as the resource's error.
 *
 * An MkeError is an expected failure, and its message is all that the user needs. Overriding `toString` and `stack`
 * shortens the logged copy to "c1: failed; see the error for details", where c1 is the resource's `name`. That copy
 * is then dropped from the console. Any other error is a bug, and keeps its stack.
 */
export async function withoutDuplicateError<T>(name: string, operation: () => Promise<T>): Promise<T> {
    try {
        return await operation();
    } catch (error) {
        if (!isFailure(error)) throw error;
        dropPointers();
        // A copy, because operations that await the same read fail with the same error.
        throw Object.defineProperties(error.withDetails({}), {
            toString: { value: () => name },
            stack: { value: POINTER },
        });
    }
}

let isDroppingPointers = false;

/** Pulumi's SDK has no option for that. All other text, such as that of other dynamic providers, is still printed. */
function dropPointers(): void {
    if (isDroppingPointers) return;
    isDroppingPointers = true;
    const print = console.error.bind(console);
    console.error = (...values: unknown[]): void => {
        if (typeof values[0] !== "string" || !values[0].endsWith(`: ${POINTER}`)) print(...values);
    };
}
