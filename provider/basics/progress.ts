import type { Deadline } from "./deadline";
import { isFailure, REFUSAL } from "./errors";
import type { Log } from "./log";
import { firstLine } from "./text";
import { withDeadlineAdvice } from "./timeout-advice";

/** Milliseconds between the first two progress lines. The pause doubles after each line, up to `LONGEST_PAUSE`. */
const FIRST_PAUSE = 10_000;
const LONGEST_PAUSE = 60_000;
/**
 * Milliseconds before a running stage is shown in Pulumi's display. Shorter stages would only flicker on a row, and
 * fill a non-interactive log.
 */
const STATUS_DELAY = 1000;

function nextBackoff(pause: number): number {
    return Math.min(pause * 2, LONGEST_PAUSE);
}

/**
 * Throttles the log of a polling loop. The returned function is true on its first call, then at growing intervals.
 * `now`: a clock in milliseconds.
 */
export function logThrottle(now: () => number = () => performance.now()): () => boolean {
    let nextLogAt = now();
    let pause = FIRST_PAUSE;
    return () => {
        if (now() < nextLogAt) return false;
        nextLogAt = now() + pause;
        pause = nextBackoff(pause);
        return true;
    };
}

/**
 * Runs the action, and periodically logs the elapsed time and the last observed state:
 *
 *     c2: joining etcd … 10 s so far: member f03 is a learner
 *
 * The action reports that state through the deadline that it receives. `firstPause`: milliseconds until the first line.
 */
export async function withProgressLog<T>(
    log: Log,
    name: string,
    deadline: Deadline,
    action: (deadline: Deadline) => Promise<T>,
    firstPause = FIRST_PAUSE,
): Promise<T> {
    // A preview gives its waits no time, so raising a timeout would not change its refusal.
    const hadTime = !deadline.expired;
    let lastStatus: string | undefined;
    const startedAt = performance.now();
    const logProgress = (): void => {
        const seconds = Math.round((performance.now() - startedAt) / 1000);
        log.line(`${name} … ${seconds} s so far${lastStatus === undefined ? "" : `: ${firstLine(lastStatus)}`}`);
    };
    const stop = repeatWithBackoff(logProgress, firstPause);
    const statusTimer = log.status && setTimeout(() => log.status?.(`${name} …`), STATUS_DELAY);
    try {
        return await action(deadline.withListener((status) => (lastStatus = status)));
    } catch (error) {
        throw !hadTime && isFailure(error, REFUSAL) ? error : withDeadlineAdvice(error, deadline);
    } finally {
        stop();
        clearTimeout(statusTimer);
    }
}

/** Returns a function that stops the repetition. */
function repeatWithBackoff(action: () => void, firstPause: number): () => void {
    let timer: NodeJS.Timeout;
    const scheduleNext = (pause: number): void => {
        timer = setTimeout(() => {
            action();
            scheduleNext(nextBackoff(pause));
        }, pause);
    };
    scheduleNext(firstPause);
    return () => clearTimeout(timer);
}
