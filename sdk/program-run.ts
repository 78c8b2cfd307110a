import { sdk } from "./program-sdk";

const NO_ENGINE_KEY = {};

/**
 * Returns a function that creates the value on its first call in each program run. The Automation API runs many in one
 * process, and each has its own engine connection.
 */
export function oncePerRun<T extends object>(create: () => T): () => T {
    const valuesByRun = new WeakMap<object, T>();
    return () => valuesByRun.getOrInsertComputed(sdk.runtime.getMonitor() ?? NO_ENGINE_KEY, create);
}
