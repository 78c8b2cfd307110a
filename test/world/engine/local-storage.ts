/** A replacement for `AsyncLocalStorage` in simulated provider processes. */
import { AsyncLocalStorage } from "node:async_hooks";

const shared = new AsyncLocalStorage<ReadonlyMap<object, unknown>>();

/**
 * Node.js 20 keeps each `AsyncLocalStorage` for ever and visits all instances for every promise, so each run would slow
 * down all later runs. All instances of this class therefore share one real `AsyncLocalStorage`.
 */
export class LocalStorage<T> {
    getStore(): T | undefined {
        return shared.getStore()?.get(this) as T | undefined;
    }

    run<R>(store: T, action: () => R): R {
        return shared.run(new Map(shared.getStore()).set(this, store), action);
    }
}
