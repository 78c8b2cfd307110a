import { AsyncLocalStorage } from "node:async_hooks";

const scopes = new AsyncLocalStorage<{ isDue?: () => Promise<boolean> }>();

/** Makes each `waitFor` in `run` time out before its deadline, as soon as `isDue` returns true. */
export async function withEarlyTimeout(isDue: () => Promise<boolean>, run: () => Promise<void>): Promise<void> {
    const scope: ReturnType<typeof scopes.getStore> = { isDue };
    // Background work that `run` starts keeps the scope, so the condition is removed.
    await scopes.run(scope, run).finally(() => delete scope.isDue);
}

export async function timesOutEarly(): Promise<boolean> {
    const { isDue } = scopes.getStore() ?? {};
    // The condition may contain a wait of its own.
    return isDue !== undefined && scopes.run({}, isDue);
}
