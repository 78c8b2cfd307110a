import type { Deadline } from "./deadline";
import { MkeError } from "./errors";

/** Milliseconds. Timers can fire slightly before the deadline they were set for. */
const TIMER_SLACK = 20;

/**
 * Once the deadline has passed, makes the error name the input that sets it. This goes by the clock, not by the error's class:
 * adapters also report an expired deadline as a connection or API error.
 */
export function namingLimit(error: unknown, { input, remaining }: Deadline): unknown {
    const isLate = error instanceof MkeError && input !== undefined && remaining <= TIMER_SLACK;
    return isLate ? namingInput(error, input) : error;
}

/** Adds the advice to raise that input, unless the error already mentions it. */
export function namingInput(error: MkeError, input: string): MkeError {
    // A bare "timeout" also occurs in the messages of libraries.
    const mention = input.includes(".") ? input : `\`${input}\``;
    return error.message.includes(mention) ? error : error.advising(`To allow more time, raise \`${input}\`.`);
}
