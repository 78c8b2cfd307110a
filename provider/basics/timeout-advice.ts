import type { Deadline } from "./deadline";
import { adviceText, flattenAdvice, isFailure, type MkeError } from "./errors";

/** Milliseconds. Timers can fire slightly before the deadline they were set for. */
const TIMER_SLACK = 20;
/** A command to paste that waives a check. */
const WAIVER = /^ +PULUMI_MKE_\w+=/m;

/**
 * If the deadline has passed, makes the error advise raising the input that sets it, such as `timeouts.connect`. This
 * checks the clock, not the error's class, because adapters may report a timeout as a connection or API error.
 */
export function withDeadlineAdvice(error: unknown, { input, remaining }: Deadline): unknown {
    const hasTimedOut = isFailure(error) && input !== undefined && remaining <= TIMER_SLACK;
    return hasTimedOut ? withTimeoutInputAdvice(error, input) : error;
}

/** Adds the advice to raise that input, unless the error already mentions it. It precedes any waiver, as it loses nothing. */
export function withTimeoutInputAdvice(error: MkeError, input: string): MkeError {
    // An input without a dot, such as `timeout`, counts as mentioned only in backticks, because library messages use
    // that word too.
    const mention = input.includes(".") ? input : `\`${input}\``;
    if (error.message.includes(mention)) return error;
    const { advice, timeoutsToRaise = [] } = error.details;
    const ways = flattenAdvice(advice);
    const waiverIndex = ways.findIndex((way) => WAIVER.test(adviceText(way)));
    const sentence = `To allow more time, raise \`${input}\`.`;
    return error.withDetails({
        advice: ways.toSpliced(waiverIndex < 0 ? ways.length : waiverIndex, 0, sentence),
        timeoutsToRaise: [...timeoutsToRaise, input],
    });
}
