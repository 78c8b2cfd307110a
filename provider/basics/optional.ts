import { CancelledError, MkeError } from "./errors";

/** For information that an operation can do without: undefined if the host or the server fails to provide it. */
export async function optional<T>(call: Promise<T>): Promise<T | undefined> {
    try {
        return await call;
    } catch (error) {
        if (error instanceof MkeError && !(error instanceof CancelledError)) return undefined;
        throw error;
    }
}
