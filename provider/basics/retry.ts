/**
 * Repeats a call after a transient error: a dropped connection, a 429 or 5xx, or an etcd election. Adapters know which
 * calls are safe to repeat, and wrap them in `retrying`. The reconcile loop knows whether an operation may wait, and
 * states that in a scope (retry-scope.ts). Outside a scope, nothing is repeated.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { Deadline } from "./deadline";
import { requireEngine } from "./engine";
import { isDropped, isFailure, isTransient, type MkeError, NO_CONNECTION, reasonOf } from "./errors";
import { logThrottle } from "./progress";
import { currentRetryContext, type RetryScope, withReconnectLimit } from "./retry-scope";
import { RETRY_TIMING } from "./retry-window";

/** Milliseconds. An error that took longer is a timeout, and repeating it at once would double the wait for a dead host. */
const QUICK_FAILURE = 1000;
const FIRST_PAUSE = 250;
const LONGEST_PAUSE = 2000;
/** Even the last attempt gets time for a login. */
const SHORTEST_RECONNECT = 5000;

export interface RetryOptions {
    /**
     * Waits for the end of an outage. Otherwise, the call is only repeated once. Unless this is "always", a failed
     * connection is not awaited while the operation can start over.
     */
    readonly waits: boolean | "always";
    /** Milliseconds before that one repetition. `false` skips it. The default is no pause, and only after a quick failure. */
    readonly firstPause?: number | false;
    /** The call is slow by nature, so a late error is no timeout. */
    readonly isSlow?: boolean;
    /** No attempt starts after this. */
    readonly deadline?: Deadline;
    /** Excludes errors after which the call is not safe to repeat. */
    readonly mayRepeat?: (error: MkeError) => boolean;
}

/** Returns the call's result, or throws its latest error. */
export async function retrying<T>(call: () => Promise<T>, options: RetryOptions): Promise<T> {
    const context = currentRetryContext();
    if (context === undefined) return call();
    const { waits, firstPause = 0, isSlow = false, deadline, mayRepeat = () => true } = options;
    const { scope, forbidsWaiting } = context;
    let wait: OutageWait | undefined;
    let failingSince: number | undefined;
    for (let attempt = 1; ; attempt += 1) {
        const startedAt = performance.now();
        try {
            const result = await (failingSince === undefined ? call() : repeat(call, failingSince));
            if (wait !== undefined) scope.window().recordRecovery();
            return result;
        } catch (error) {
            // A transfer that was connected for that long has met another outage.
            if (isDropped(error) && remainingTime(startedAt) < 0) [failingSince, wait] = [undefined, undefined];
            // A reconnection that took the whole window leaves none for a new round.
            if (failingSince !== undefined && isTransient(error) && remainingTime(failingSince) < FIRST_PAUSE)
                scope.window().recordError(failingSince);
            if (!isTransient(error) || !mayRepeat(error) || deadline?.expired === true) throw error;
            failingSince ??= performance.now();
            const isQuick = isSlow || performance.now() - startedAt < QUICK_FAILURE;
            if (attempt === 1 && firstPause !== false && isQuick) {
                if (firstPause > 0) await sleep(firstPause);
                continue;
            }
            const hasOtherRoute = waits !== "always" && isFailure(error, NO_CONNECTION) && scope.canStartOver();
            if (waits === false || forbidsWaiting || scope.mayCauseOutage() || hasOtherRoute) throw error;
            wait ??= new OutageWait(scope, failingSince);
            if (!(await wait.pause(error, deadline))) throw error;
        }
    }
}

function repeat<T>(call: () => Promise<T>, failingSince: number): Promise<T> {
    return withReconnectLimit(Math.max(remainingTime(failingSince), SHORTEST_RECONNECT), call);
}

function remainingTime(failingSince: number): number {
    return failingSince + RETRY_TIMING.window - performance.now();
}

/** The deadline for connecting, which is earlier in a repeated call. */
export function connectDeadlineOf(deadline: Deadline): Deadline {
    return deadline.within(currentRetryContext()?.reconnectLimit ?? Infinity);
}

/** Repeats a transfer whose SSH connection has dropped. `transfer` must open its source, and replace its target atomically. */
export function retryingTransfer<T>(deadline: Deadline, transfer: () => Promise<T>): Promise<T> {
    return retrying(transfer, { waits: true, isSlow: true, deadline, mayRepeat: isDropped });
}

/** One caller's wait within its cluster's window. */
export class OutageWait {
    private endsAt: number | undefined;
    private readonly shouldLog = logThrottle();
    private nextPause = FIRST_PAUSE;

    /** `failingSince` is the time of the first error, if that was before the first pause. */
    constructor(
        private readonly scope: RetryScope,
        private readonly failingSince?: number,
    ) {}

    /** Returns true when the next attempt may start, and false if the caller must fail with `error`. */
    async pause(error: MkeError, limit?: Deadline): Promise<boolean> {
        const { scope } = this;
        if (scope.isCancelled()) return false;
        const windowEnd = scope.window().recordError(this.endsAt === undefined ? this.failingSince : undefined);
        // Another caller's recovery must not prolong this wait.
        this.endsAt ??= windowEnd;
        const remaining = Math.min(this.endsAt - performance.now(), limit?.remaining ?? Infinity);
        if (remaining <= this.nextPause) return false;
        if (this.shouldLog())
            scope.log.line(`retrying for up to ${Math.round(remaining / 1000)} s: ${reasonOf(error)}`);
        await sleep(this.nextPause);
        this.nextPause = Math.min(this.nextPause * 2, LONGEST_PAUSE);
        const hasEngine = await requireEngine("retrying").then(
            () => true,
            () => false,
        );
        return hasEngine && !scope.isCancelled();
    }
}
