/** Measures the elapsed time, CPU time, event loop stalls and memory of code that runs in this process. */
import { setImmediate } from "node:timers/promises";

export interface Cost {
    readonly seconds: number;
    readonly cpuSeconds: number;
    /** The longest time for which the event loop was blocked. */
    readonly stallMs: number;
    /** The peak resident memory since the process started. */
    readonly memoryMiB: number;
}

/** The number of nodes that the provider and its baseline each work on at a time. */
const CONCURRENCY = 64;
/** The interval of the timer that detects event loop stalls. */
const TIMER_INTERVAL_MS = 5;

/** Runs a measurement `count` times, one after another, and returns the results. */
export async function repeat<T>(count: number, measure: (index: number) => Promise<T>): Promise<T[]> {
    const results: T[] = [];
    while (results.length < count) results.push(await measure(results.length));
    return results;
}

/** Returns a function that reports the elapsed time and the CPU time since this call. */
export function startStopwatch(): () => Pick<Cost, "seconds" | "cpuSeconds"> {
    const [start, cpuAtStart] = [performance.now(), process.cpuUsage()];
    return () => {
        const { user, system } = process.cpuUsage(cpuAtStart);
        return { seconds: (performance.now() - start) / 1000, cpuSeconds: (user + system) / 1e6 };
    };
}

export async function secondsOf(action: () => Promise<unknown>): Promise<number> {
    const readStopwatch = startStopwatch();
    await action();
    return readStopwatch().seconds;
}

/** Returns the mean CPU time of one call. Unlike elapsed time, CPU time does not depend on the machine's other load. */
export function cpuMillisecondsPerCall(action: () => unknown, calls: number): number {
    const readStopwatch = startStopwatch();
    for (let call = 0; call < calls; call += 1) action();
    return (readStopwatch().cpuSeconds * 1000) / calls;
}

export async function costOf(action: () => Promise<unknown>): Promise<Cost> {
    const readStopwatch = startStopwatch();
    let stallMs = 0;
    let sinceLastTick = startStopwatch();
    const timer = setInterval(() => {
        const { seconds, cpuSeconds } = sinceLastTick();
        // The CPU time caps the timer's delay, because time that the kernel gave to other processes is not a stall.
        stallMs = Math.max(stallMs, Math.min(seconds, cpuSeconds) * 1000 - TIMER_INTERVAL_MS);
        sinceLastTick = startStopwatch();
    }, TIMER_INTERVAL_MS);
    await action().finally(() => clearInterval(timer));
    return { ...readStopwatch(), stallMs, memoryMiB: process.resourceUsage().maxRSS / 1024 };
}

/**
 * Calls `action` for `CONCURRENCY` items at a time. Each call starts in a separate iteration of the event loop, like a
 * request from the Pulumi engine. Starting the calls together would be measured as a stall.
 */
export async function forEachConcurrently<T>(
    items: readonly T[],
    action: (item: T) => Promise<unknown>,
): Promise<void> {
    const queue = items.values();
    const consumeQueue = async (): Promise<void> => {
        for (const item of queue) {
            await action(item);
            await setImmediate();
        }
    };
    const consumers: Promise<void>[] = [];
    while (consumers.length < CONCURRENCY) {
        consumers.push(consumeQueue());
        await setImmediate();
    }
    await Promise.all(consumers);
}
