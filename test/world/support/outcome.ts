import assert from "node:assert/strict";
import type { LogLevel } from "../../../provider/basics/log-levels";
import type { HostOperation } from "../../../provider/stages/operation";
import { type Outcome, withWarning } from "../../../provider/stages/stage";
import type { Scene } from "./fake-operation";

const LABEL = "warning: ";

/** Asserts that the outcome is a warning, and returns it as a plain text log prints it. */
export function warningOf(outcome: Outcome): string {
    const text = typeof outcome === "object" ? outcome.text : "";
    assert.deepEqual(outcome, withWarning(text));
    return LABEL + text;
}

/** Runs one stage, within so many seconds where that matters, and answers what the log says at its end. */
export async function endOf(
    { operation, told }: Pick<Scene, "operation" | "told">,
    run: (operation: HostOperation) => Promise<unknown>,
    seconds?: number,
): Promise<Outcome> {
    await run(seconds === undefined ? operation : within(operation, seconds));
    const { text = "", from: logLevel = "normal" } = told.at(-1) ?? {};
    const words = / … (?<words>.*) after \d+\.\d s$/s.exec(text)?.groups?.["words"];
    assert.ok(words !== undefined, `no end of a stage: ${text}`);
    if (words.startsWith(LABEL)) return withWarning(words.slice(LABEL.length));
    return logLevel !== "quiet" && !words.startsWith("skipped: ") ? words : { text: words, logLevel };
}

/** The same operation, whose stages have so many seconds, as far as inputs say how long they may take. */
export function within(operation: HostOperation, seconds: number): HostOperation {
    const { timeouts, drain } = operation.inputs;
    const limits = Object.fromEntries(Object.keys(timeouts).map((name) => [name, seconds]));
    const inputs = {
        ...operation.inputs,
        timeouts: { ...timeouts, ...limits },
        drain: { ...drain, timeout: seconds },
    };
    return { ...operation, inputs };
}

/** A line of the log and the first level that tells it; undefined: the usual one. */
export interface Told {
    readonly text: string;
    readonly from: LogLevel | undefined;
}

/** Lines that no stage's start or end is. */
export function notesOf({ lines }: Pick<Scene, "lines">): string[] {
    return lines.filter((line) => !/ …$| … .* after \d+\.\d s$/s.test(line));
}
