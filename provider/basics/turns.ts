let latest: Promise<unknown> = Promise.resolve();

/**
 * Awaits a promise that has many waiters. Each resumes in its own iteration of the event loop, so that sockets, timers
 * and the engine's requests are served in between.
 */
export async function inTurn<T>(shared: Promise<T>): Promise<T> {
    try {
        return await shared;
    } finally {
        await (latest = latest.then(() => new Promise(setImmediate)));
    }
}
