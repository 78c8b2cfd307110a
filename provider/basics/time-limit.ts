import type { Deadline } from "./deadline";
import { MkeError } from "./errors";

/** Milliseconds. Timers can fire slightly before the deadline they were set for. */
const TIMER_SLACK = 20;

/**
 * Once the deadline has passed, adds advice to the error to raise the input that sets the deadline, such as `timeouts.connect`. This
 * goes by the clock, not by the error's class: adapters also report an expired deadline as a connection or API error.
 */
export function withDeadlineAdvice(error: unknown, { input, remaining }: Deadline): unknown {
    const isLate = error instanceof MkeError && input !== undefined && remaining <= TIMER_SLACK;
    return isLate ? withTimeoutInputAdvice(error, input) : error;
}

/** Adds the advice to raise that input, unless the error already mentions it. */
export function withTimeoutInputAdvice(error: MkeError, input: string): MkeError {
    // An input without a dot, such as `timeout`, counts as mentioned only in backticks, because library messages use that word too.
    const mention = input.includes(".") ? input : `\`${input}\``;
    return error.message.includes(mention) ? error : error.withAddedAdvice(`To allow more time, raise \`${input}\`.`);
}
