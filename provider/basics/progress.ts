import type { Deadline } from "./deadline";
import type { Log } from "./log";
import { firstLine } from "./text";
import { withDeadlineAdvice } from "./time-limit";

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
    let due = now();
    let pause = FIRST_PAUSE;
    return () => {
        if (now() < due) return false;
        due = now() + pause;
        pause = nextBackoff(pause);
        return true;
    };
}

/**
 * Runs the action, and periodically logs the elapsed time and the last observed state:
 *
 *     c2: joining etcd … 10 s so far: member f03 is a learner
 *
 * The action reports that state through the deadline that it receives. `first`: milliseconds until the first line.
 */
export async function withProgressLog<T>(
    log: Log,
    name: string,
    deadline: Deadline,
    action: (deadline: Deadline) => Promise<T>,
    first = FIRST_PAUSE,
): Promise<T> {
    let seen: string | undefined;
    const started = performance.now();
    const logProgress = (): void => {
        const seconds = Math.round((performance.now() - started) / 1000);
        log.line(`${name} … ${seconds} s so far${seen === undefined ? "" : `: ${firstLine(seen)}`}`);
    };
    const stop = repeatedly(logProgress, first);
    const announcement = log.status && setTimeout(() => log.status?.(`${name} …`), STATUS_DELAY);
    try {
        return await action(deadline.withListener((what) => (seen = what)));
    } catch (error) {
        throw withDeadlineAdvice(error, deadline);
    } finally {
        stop();
        clearTimeout(announcement);
    }
}

/** Returns a function that stops the repetition. */
function repeatedly(action: () => void, firstPause: number): () => void {
    let timer: NodeJS.Timeout;
    const next = (pause: number): void => {
        timer = setTimeout(() => {
            action();
            next(nextBackoff(pause));
        }, pause);
    };
    next(firstPause);
    return () => clearTimeout(timer);
}
