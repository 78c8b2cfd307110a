import { ConnectionError, findHardenedHostError, flattenAdvice, type MkeError } from "../basics/errors";
import { isFirstInRun } from "./once";
import type { Run } from "./run";

/** Without any advice, an error would get the general one: to run the command again. */
const SEE_OTHER_ERROR = "Another error of this run says what to change.";

/**
 * A hardened host fails every node that needs it, with the same advice. Returns the error itself the first time, and
 * afterwards only its cause and the rest of its advice. Errors are counted apart from the log, which may be hidden.
 */
export function withAdviceOnce(run: Run, output: "log" | "error", error: MkeError): MkeError {
    const cause = findHardenedHostError(error);
    const sentences = flattenAdvice(cause?.details.advice).filter((sentence) => typeof sentence === "string");
    const isInMessage = (sentence: string): boolean => error.message.includes(sentence);
    if (cause === undefined || !sentences.every(isInMessage)) return error;
    if (isFirstInRun(run, "advice", output, ...sentences)) return error;
    const advice = flattenAdvice(error.details.advice).filter(
        (text) => typeof text !== "string" || !sentences.some((sentence) => text.includes(sentence)),
    );
    const { stage, host, what } = cause.details;
    const pointer = output === "error" ? SEE_OTHER_ERROR : undefined;
    return new ConnectionError({ stage, host, what, advice: [pointer, advice], kind: "no-access", cause });
}
