let lastResumption: Promise<unknown> = Promise.resolve();

/**
 * Awaits a promise that has many waiters. Each resumes in its own iteration of the event loop, so that sockets, timers
 * and the engine's requests are served in between.
 */
export async function awaitStaggered<T>(sharedPromise: Promise<T>): Promise<T> {
    try {
        return await sharedPromise;
    } finally {
        await (lastResumption = lastResumption.then(() => new Promise(setImmediate)));
    }
}
