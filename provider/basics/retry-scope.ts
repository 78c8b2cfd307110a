/** The async context in which the reconcile loop states whether an operation's calls may wait for an outage to end. */
import { AsyncLocalStorage } from "node:async_hooks";
import { ConnectionError, isDropped, type MkeError } from "./errors";
import type { Log } from "./log";
import type { RetryWindow } from "./retry-window";

export interface RetryScope {
    readonly log: Log;
    readonly window: () => RetryWindow;
    readonly isCancelled: () => boolean;
    /** True if an error may be the effect of the operation's own change. Calls then do not wait. */
    readonly mayCauseOutage: () => boolean;
    /** True if the operation can start over through another controller, which is faster than waiting for a lost one. */
    readonly canStartOver: () => boolean;
    /** True for a refresh, which waits for controllers whose k0s may be starting. Others report or repair them at once. */
    readonly awaitsStart?: boolean;
    /** The user's commands whose outcome is unknown, each with the error that hid it. */
    readonly interruptedCommands: Map<string, MkeError>;
}

interface RetryContext {
    readonly scope: RetryScope;
    readonly forbidsWaiting: boolean;
    /** In a repeated call: the milliseconds that it may spend on connecting again. */
    readonly reconnectLimit?: number;
}

const contexts = new AsyncLocalStorage<RetryContext>();

export function inRetryScope<T>(scope: RetryScope, run: () => Promise<T>): Promise<T> {
    return contexts.run({ scope, forbidsWaiting: contexts.getStore()?.forbidsWaiting ?? false }, run);
}

/** For a caller that has its own loop, or that must see an outage: its calls are repeated at most once. */
export function withoutWaiting<T>(run: () => Promise<T>): Promise<T> {
    const context = contexts.getStore();
    return context === undefined ? run() : contexts.run({ ...context, forbidsWaiting: true }, run);
}

/** Runs a repeated call. Without the limit, it would dial a dead host until its own deadline, which may be half an hour. */
export function withReconnectLimit<T>(reconnectLimit: number, run: () => Promise<T>): Promise<T> {
    const context = contexts.getStore();
    return context === undefined ? run() : contexts.run({ ...context, reconnectLimit }, run);
}

export function currentRetryContext(): RetryContext | undefined {
    return contexts.getStore();
}

/** Runs a user's command, unless this operation has already started it and lost the connection. */
export async function unlessInterrupted<T>(key: string, run: () => Promise<T>): Promise<T> {
    const interrupted = contexts.getStore()?.scope.interruptedCommands;
    const earlier = interrupted?.get(key);
    if (earlier !== undefined) throw new ConnectionError({ ...earlier.details, kind: "no-access" });
    try {
        return await run();
    } catch (error) {
        if (!isDropped(error)) throw error;
        const explained = error.withAddedAdvice("The command may have run, so this run does not repeat it.");
        interrupted?.set(key, explained);
        throw explained;
    }
}
