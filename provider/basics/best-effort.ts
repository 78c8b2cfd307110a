import { isFailure, type MkeError, reasonOf } from "./errors";
import type { Log } from "./log";

/** Awaits information that an operation can do without. Returns undefined if the host or server fails to provide it. */
export async function bestEffort<T>(call: Promise<T>, onFailure?: (error: MkeError) => void): Promise<T | undefined> {
    try {
        return await call;
    } catch (error) {
        if (!isFailure(error) || isFailure(error, "cancelled")) throw error;
        onFailure?.(error);
        return undefined;
    }
}

/** `bestEffort` for a check, whose silence would look like a pass. `subject` completes "could not check". */
export function checkOrWarn<T>(log: Pick<Log, "warn">, subject: string, call: Promise<T>): Promise<T | undefined> {
    return bestEffort(call, (error) => log.warn(`could not check ${subject}: ${reasonOf(error)}`));
}
