import { type LogLevel, LEVELS } from "./log-levels";
import { printable } from "./text";

/** Environment variable that says how much is told; Pulumi hands its environment on to the provider process. */
export const LOG_VARIABLE = "PULUMI_MKE_LOG";

/** Progress and warnings. Callers log only names, numbers and states, never a secret. */
export interface Log {
    /** `from`: the lowest level that shows the line; default `normal`. Results are `quiet`. */
    line(text: string, from?: LogLevel): void;
    /** Shown at every level. `stage`: the stage whose outcome the warning is, if any. */
    warn(text: string, stage?: string): void;
    /** Shows what is running on the resource's row. Absent if the output has no rows. */
    status?(text: string): void;
}

/** `prefix`: name of the resource. */
export function prefixedLog(
    prefix: string,
    write: (line: string) => void = printLine,
    level: LogLevel = levelNow(prefix, write),
): Log {
    return textLog((text, from = "normal") => {
        if (LEVELS.indexOf(from) <= LEVELS.indexOf(level)) write(printable(`${prefix}: ${text}`));
    });
}

/** A log for plain text output, which has no severities: a warning is a line with a label. */
export function textLog(line: Log["line"]): Log {
    return { line, warn: (text, stage) => line(withStage(`warning: ${text}`, stage), "quiet") };
}

export function withStage(text: string, stage: string | undefined): string {
    return stage === undefined ? text : `${stage} … ${text}`;
}

/** Nobody hears it. */
export const silentLog: Log = textLog(() => undefined);

/** What the environment asks for; undefined: a word that is no level. */
export function levelIn(environment: NodeJS.ProcessEnv): LogLevel | undefined {
    const word = environment[LOG_VARIABLE] ?? "";
    return word === "" ? "normal" : LEVELS.find((level) => level === word);
}

let isUnknownTold = false;

/** The word itself is not told: nobody knows what it is. */
function levelNow(prefix: string, write: (line: string) => void): LogLevel {
    const level = levelIn(process.env);
    if (level === undefined && !isUnknownTold) {
        isUnknownTold = true;
        write(`${prefix}: ${LOG_VARIABLE} must be one of ${LEVELS.join(", ")}; using normal`);
    }
    return level ?? "normal";
}

// A killed CLI leaves pipes without a reader; the operation goes on to a safe end without being heard.
for (const stream of [process.stdout, process.stderr]) stream.on("error", () => undefined);

let output: { write(text: string): unknown } | undefined;

/** All lines of this process go there from now on; undefined: to standard output. For commands that answer there themselves. */
export function logInto(stream: typeof output): void {
    output = stream;
}

function printLine(line: string): void {
    (output ?? process.stdout).write(`${line}\n`);
}
