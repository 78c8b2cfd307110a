import { type LogLevel, LEVELS } from "./log-levels";
import { printable } from "./text";

/** The environment variable that sets the log level. Pulumi passes its environment on to the provider process. */
export const LOG_VARIABLE = "PULUMI_MKE_LOG";

export interface LineOptions {
    /** The line announces that a host is erased or rebooted. Pulumi's display shows it as a warning, at every level. */
    readonly isDestructive?: boolean;
}

/** Progress and warnings. Callers log only names, numbers and states, never a secret. */
export interface Log {
    /**
     * `minLevel`: the lowest level that shows the line; default `normal`. An operation's result uses `quiet`, so it is
     * always shown.
     */
    line(text: string, minLevel?: LogLevel, options?: LineOptions): void;
    /**
     * Shown at every level. `text` is one clause, or the result of `formatMessage`. `stage` is the title of the step that
     * ended with this warning, if any.
     */
    warn(text: string, stage?: string): void;
    /** Shows the current activity on the resource's row in Pulumi's display. Absent for plain text output. */
    status?(text: string): void;
}

/** `prefix`: name of the resource. */
export function prefixedLog(
    prefix: string,
    write: (line: string) => void = printLine,
    level: LogLevel = currentLevel(prefix, write),
): Log {
    const warnings = textLog((text) => write(printable(`${prefix}: ${text}`)));
    return {
        line(text, minLevel = "normal") {
            if (LEVELS.indexOf(minLevel) <= LEVELS.indexOf(level)) write(printable(`${prefix}: ${text}`));
        },
        warn: (text, stage) => warnings.warn(text, stage),
    };
}

/** A log for plain text output, which has no severities: a warning is a line with a label. */
export function textLog(line: Log["line"]): Log {
    return { line, warn: (text, stage) => line(withStage(`warning: ${text}`, stage), "quiet") };
}

export function withStage(text: string, stage: string | undefined): string {
    return stage === undefined ? text : `${stage} … ${text}`;
}

export const silentLog: Log = textLog(() => undefined);

/** The configured log level, or undefined if the value is invalid. */
export function readLogLevel(environment: NodeJS.ProcessEnv): LogLevel | undefined {
    const value = environment[LOG_VARIABLE] ?? "";
    return value === "" ? "normal" : LEVELS.find((level) => level === value);
}

let hasReportedInvalidLevel = false;

/** Reports an invalid value once. The value itself is not logged, because it could contain anything. */
function currentLevel(prefix: string, write: (line: string) => void): LogLevel {
    const level = readLogLevel(process.env);
    if (level === undefined && !hasReportedInvalidLevel) {
        hasReportedInvalidLevel = true;
        write(`${prefix}: ${LOG_VARIABLE} must be one of ${LEVELS.join(", ")}; using normal`);
    }
    return level ?? "normal";
}

// A killed CLI leaves broken pipes. Ignore write errors, so that the operation can continue to a safe stopping point.
for (const stream of [process.stdout, process.stderr]) stream.on("error", () => undefined);

let output: { write(text: string): unknown } | undefined;

/**
 * Redirects this process's log, for commands that print their result on standard output. Undefined restores standard
 * output.
 */
export function logInto(stream: typeof output): void {
    output = stream;
}

function printLine(line: string): void {
    (output ?? process.stdout).write(`${line}\n`);
}
