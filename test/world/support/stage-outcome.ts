/** Runs one step ("stage") of an operation, and reads its outcome from the log line "STAGE … OUTCOME after 1.2 s". */
import assert from "node:assert/strict";
import type { HostOperation } from "../../../provider/stages/operation";
import { type Outcome, withWarning } from "../../../provider/stages/stage";
import { hasFakeClock } from "./fake-clock";
import type { OperationFixture } from "./fake-operation";

const WARNING_PREFIX = "warning: ";

/** Asserts that the outcome is a warning, and returns the text as it appears in the log. */
export function warningOf(outcome: Outcome): string {
    const text = typeof outcome === "object" ? outcome.text : "";
    assert.deepEqual(outcome, withWarning(text));
    return WARNING_PREFIX + text;
}

/** Runs one stage, optionally with a timeout in seconds, and returns the outcome that it logged. */
export async function stageOutcome(
    { operation, logEntries }: Pick<OperationFixture, "operation" | "logEntries">,
    run: (operation: HostOperation) => Promise<unknown>,
    seconds?: number,
): Promise<Outcome> {
    await run(seconds === undefined ? operation : withTimeouts(operation, seconds));
    const { text = "", from: logLevel = "normal" } = logEntries.at(-1) ?? {};
    // The duration ends the first line.
    const [, summary, evidence = ""] = / … (.*) after \d+\.\d s(\n[^]*)?$/.exec(text) ?? [];
    const message = summary === undefined ? undefined : summary + evidence;
    assert.ok(message !== undefined, `the last line is not a stage's outcome: ${text}`);
    if (message.startsWith(WARNING_PREFIX)) return withWarning(message.slice(WARNING_PREFIX.length));
    // Stages return these two kinds of outcome together with a log level, and other outcomes as plain text.
    const hasLogLevel = logLevel === "quiet" || message.startsWith("skipped: ");
    return hasLogLevel ? { text: message, logLevel } : message;
}

/** Returns a copy of the operation in which every configurable timeout is `seconds`. */
export function withTimeouts(operation: HostOperation, seconds: number): HostOperation {
    assert.ok(seconds === 0 || seconds >= 60 || hasFakeClock(), "a short timeout requires useFakeClock()");
    const { timeouts, drain } = operation.inputs;
    const limits = Object.fromEntries(Object.keys(timeouts).map((name) => [name, seconds]));
    const overrides = { timeouts: { ...timeouts, ...limits }, drain: { ...drain, timeout: seconds } };
    return { ...operation, inputs: { ...operation.inputs, ...overrides } };
}

/** Returns the log lines that mark neither the start nor the end of a stage. */
export function logNotesOf({ lines }: Pick<OperationFixture, "lines">): string[] {
    return lines.filter((line) => !/ …$| … .* after \d+\.\d s$/s.test(line));
}
