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

/**
 * For a promise whose error, even a bug, reaches the user by another path: another caller awaits it, or a stream
 * carries it. Prevents an unhandled rejection, and resolves with undefined instead.
 */
export function reportedElsewhere<T>(promise: Promise<T>): Promise<T | undefined> {
    return promise.catch(() => undefined);
}

/** Shares the promise of `compute` under `key`. A failure reaches those who wait, but is not cached. */
export function cacheUnlessRejected<K, T>(
    cache: { getOrInsertComputed(key: K, compute: () => Promise<T>): Promise<T>; delete(key: K): unknown },
    key: K,
    compute: () => Promise<T>,
): Promise<T> {
    return cache.getOrInsertComputed(key, () => {
        const result = compute();
        result.catch(() => cache.delete(key));
        return result;
    });
}

/** `bestEffort` for a check, whose silence would look like a pass. `subject` completes "could not check". */
export function checkOrWarn<T>(log: Pick<Log, "warn">, subject: string, call: Promise<T>): Promise<T | undefined> {
    return bestEffort(call, (error) => log.warn(`could not check ${subject}: ${reasonOf(error)}`));
}
