/** Repeats a step, such as a poll, while a test does something else. */
import { setTimeout as sleep } from "node:timers/promises";

export interface BackgroundTask {
    /** Resolves once the task has finished its current step. */
    stop(): Promise<void>;
}

/** Runs the step now, and again after each pause, until the task is stopped. */
export function repeatInBackground(pauseMs: number, step: () => unknown): BackgroundTask {
    let isStopped = false;
    const repeat = async () => {
        while (!isStopped) {
            await step();
            await sleep(pauseMs);
        }
    };
    const running = repeat();
    return {
        stop() {
            isStopped = true;
            return running;
        },
    };
}
