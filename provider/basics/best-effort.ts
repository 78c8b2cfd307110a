import { CancelledError, MkeError } from "./errors";

/** Awaits information that an operation can do without. Returns undefined if the host or server fails to provide it. */
export async function bestEffort<T>(call: Promise<T>): Promise<T | undefined> {
    try {
        return await call;
    } catch (error) {
        if (error instanceof MkeError && !(error instanceof CancelledError)) return undefined;
        throw error;
    }
}
