/** The end of a process-wide chain in which each waiter resumes one `setImmediate` after the previous waiter. */
let lastResumption: Promise<unknown> = Promise.resolve();

/**
 * Awaits a promise that has many waiters. Each resumes in its own iteration of the event loop, so that sockets, timers
 * and the Pulumi engine's requests are served in between.
 */
export async function awaitStaggered<T>(sharedPromise: Promise<T>): Promise<T> {
    try {
        return await sharedPromise;
    } finally {
        lastResumption = lastResumption.then(() => new Promise(setImmediate));
        await lastResumption;
    }
}
