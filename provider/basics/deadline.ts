import { setTimeout as sleep } from "node:timers/promises";
import { type Classification, classify } from "./concerns";
import { firstLine } from "./text";
import { throwIfCancelled } from "./cancel-scope";
import { timesOutEarly } from "./early-timeout";
import { requireEngine } from "./engine";
import { type Advice, isFailure, MAY_PASS, messageOf, TimeoutError, withoutLocation } from "./errors";
import { withoutWaiting } from "./retry-scope";

/** The time by which a step must finish. All durations are in milliseconds unless a name specifies otherwise. */
export class Deadline {
    private constructor(
        /** Shared with the copies that `withListener` returns. */
        private readonly expiry: { at: number; readonly setAt: number },
        private readonly listener: ((status: string) => void) | undefined,
        /**
         * The name of the input that sets this deadline, such as `timeouts.connect`. Undefined for a built-in limit.
         */
        readonly input: string | undefined,
    ) {}

    static after(milliseconds: number, input?: string): Deadline {
        return new Deadline({ at: performance.now() + milliseconds, setAt: performance.now() }, undefined, input);
    }

    static afterSeconds(seconds: number, input?: string): Deadline {
        return Deadline.after(seconds * 1000, input);
    }

    get remaining(): number {
        return Math.max(0, this.expiry.at - performance.now());
    }

    get elapsed(): number {
        return performance.now() - this.expiry.setAt;
    }

    get expired(): boolean {
        return this.remaining === 0;
    }

    /** The earlier of this deadline and one that many milliseconds away. */
    within(milliseconds: number): Deadline {
        const at = performance.now() + milliseconds;
        return at < this.expiry.at ? new Deadline({ at, setAt: performance.now() }, this.listener, undefined) : this;
    }

    /** Postpones this deadline if fewer than that many milliseconds remain. */
    extendTo(milliseconds: number): void {
        this.expiry.at = Math.max(this.expiry.at, performance.now() + milliseconds);
    }

    /** Returns the same deadline, with a listener for the progress that is passed to `reportStatus`. */
    withListener(listener: (status: string) => void): Deadline {
        return new Deadline(this.expiry, listener, this.input);
    }

    /** Reports the last observed state of a wait, for the progress log. The text must not contain secrets. */
    reportStatus(status: string): void {
        this.listener?.(status);
    }
}

export interface WaitOptions<T> extends Classification {
    readonly stage: string;
    readonly host?: string;
    readonly deadline: Deadline;
    /** Shortest pause between two polls. Default 200. */
    readonly interval?: number;
    /** Longest pause between two polls. Default 2000. */
    readonly maxInterval?: number;
    /**
     * Polls once. `done` completes the wait. Otherwise `pendingReason` describes the current state, for the log and the
     * timeout error.
     */
    readonly poll: () => Promise<PollResult<T>>;
    readonly advice?: Advice;
    /** See `ErrorDetails`. */
    readonly timeoutsToRaise?: readonly string[];
    /**
     * Keeps waiting after Ctrl-C or after the Pulumi engine has exited. Set this if the caller has started a cluster
     * change and must observe the outcome (docs/safety.md, rule 18). By default, the engine's exit aborts the wait with
     * an EngineGoneError, and the next run waits again.
     */
    readonly isUninterruptible?: true;
    /**
     * By default, Ctrl-C aborts a wait only if the operation has not modified the node yet. Set this if the caller can
     * roll its modifications back. Ctrl-C then also aborts the wait on a modified node.
     */
    readonly isReversible?: boolean;
    /** Lets the poll's calls wait for the end of an outage. By default, the poll sees their errors. */
    readonly waitsInCalls?: true;
}

/** The result of one poll. The timeout error gets its classification, unless the wait specifies its own. */
export type PollResult<T> = { readonly done: T } | ({ readonly pendingReason: string } & Classification);

/**
 * Polls until the result is `done`. A failure that `MAY_PASS` counts as "not yet". Any other error aborts the wait.
 *
 * The timeout error reports the last `pendingReason`, followed by the latest poll error since then. An error that
 * arrives after the deadline is not appended, because the deadline probably cut that poll short.
 */
export async function waitFor<T>(options: WaitOptions<T>): Promise<T> {
    const { deadline } = options;
    const startedAt = performance.now();
    let lastSeen: LastSeen = {};
    for (;;) {
        const pollStartedAt = performance.now();
        const result = await pollOnce(options.waitsInCalls ? options.poll : () => withoutWaiting(options.poll));
        if ("done" in result) return result.done;
        if ("pendingReason" in result) lastSeen = { status: result.pendingReason, ...classify(result) };
        else {
            const shouldIgnoreFailure = deadline.expired && lastSeen.status !== undefined;
            if (!shouldIgnoreFailure) lastSeen = { ...lastSeen, failure: result.failed };
        }
        deadline.reportStatus(describeLastSeen(lastSeen, options));
        if (deadline.expired || (await timesOutEarly())) throw waitTimeoutError(options, lastSeen);
        if (options.isUninterruptible !== true) await requireEngine(options.stage, "the wait was cancelled");
        const now = performance.now();
        const pause = pollInterval({ waited: now - startedAt, lastPoll: now - pollStartedAt }, options);
        await sleep(Math.min(pause, deadline.remaining));
        // A timer can fire a millisecond early. The last poll must see that the time is up, because many then give a verdict.
        if (deadline.remaining > 0 && deadline.remaining < TIMER_SLACK_MS) await sleep(2 * TIMER_SLACK_MS);
        if (options.isUninterruptible !== true) throwIfCancelled(options.stage, options);
    }
}

/**
 * The pause before the next poll: 5% of the time waited so far or the duration of the last poll, whichever is longer,
 * so that a busy server is polled less often.
 */
export function pollInterval(
    { waited, lastPoll }: { readonly waited: number; readonly lastPoll: number },
    { interval = 200, maxInterval = 2000 }: Pick<WaitOptions<unknown>, "interval" | "maxInterval"> = {},
): number {
    return Math.min(Math.max(interval, waited / 20, lastPoll), maxInterval);
}

/**
 * Limits an action within a polling loop: a call does nothing until a pause has passed since the last run. The pauses
 * grow with the wait.
 */
export function throttled(
    pauses: { readonly interval: number; readonly maxInterval: number },
    action: () => Promise<void>,
): () => Promise<void> {
    const startedAt = performance.now();
    let nextRunAt = startedAt + pauses.interval;
    return async () => {
        if (performance.now() < nextRunAt) return;
        await action();
        const now = performance.now();
        nextRunAt = now + pollInterval({ waited: now - startedAt, lastPoll: 0 }, pauses);
    };
}

/** The result of the last successful poll, and the latest failure since then. */
interface LastSeen extends Classification {
    readonly status?: string;
    readonly failure?: unknown;
}

function describeLastSeen(
    { status, failure }: LastSeen,
    { host, stage }: Pick<WaitOptions<unknown>, "host" | "stage">,
): string {
    if (failure === undefined) return status ?? "";
    const message = withoutLocation(messageOf(failure), host, stage);
    return status === undefined ? message : `${status}; then a check failed: ${firstLine(message)}`;
}

async function pollOnce<T>(poll: () => Promise<PollResult<T>>): Promise<PollResult<T> | { readonly failed: unknown }> {
    try {
        return await poll();
    } catch (error) {
        if (isFailure(error, MAY_PASS)) return { failed: error };
        throw error;
    }
}

function waitTimeoutError<T>(options: WaitOptions<T>, lastSeen: LastSeen): TimeoutError {
    const { stage, host, advice, timeoutsToRaise = [] } = options;
    const { status, failure } = lastSeen;
    // Without a status, `what` quotes the whole failure, including its advice.
    const quoted = status === undefined && isFailure(failure) ? failure.details.timeoutsToRaise : undefined;
    const what = `gave up waiting; last seen: ${describeLastSeen(lastSeen, options)}`;
    return new TimeoutError({
        stage,
        host,
        what,
        advice,
        ...classify((options.concern ?? options.topic) ? options : lastSeen),
        timeoutsToRaise: timeoutsToRaise.concat(quoted ?? []),
    });
}

const TIMER_SLACK_MS = 2;

/** setTimeout fires immediately for any longer delay. */
const MAX_TIMER_DELAY = 2 ** 31 - 1;

/** Awaits the promise, or throws the result of `onTimeout` if the deadline passes first. */
export async function awaitWithDeadline<T>(
    deadline: Deadline,
    promise: Promise<T>,
    onTimeout: () => Error,
): Promise<T> {
    const { promise: expiry, reject } = Promise.withResolvers<never>();
    using _timer = setTimeout(() => reject(onTimeout()), timerDelay(deadline));
    // The race also handles a rejection that comes after the timeout.
    return await Promise.race([promise, expiry]);
}

/** The remaining milliseconds, capped at the maximum that setTimeout accepts. */
export function timerDelay(deadline: Deadline): number {
    return Math.min(deadline.remaining, MAX_TIMER_DELAY);
}
