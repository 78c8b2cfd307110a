/** Logs that appear on a resource's own row in Pulumi's output. */
import { readLogLevel, type Log, prefixedLog, withStage } from "./log";
import { LEVELS } from "./log-levels";
import { printable } from "./text";

export interface ResourceRow {
    readonly name: string;
    readonly urn: string | undefined;
}

export interface Diagnostic {
    readonly urn: string;
    /** A `status` is replaced by the next message. The others are repeated at the end of the run. */
    readonly severity: "status" | "info" | "warning";
    readonly message: string;
}

/** Calls `fallBack` if it cannot deliver the diagnostic. */
export type DiagnosticSink = (diagnostic: Diagnostic, fallBack: () => void) => void;

/** Preview messages use these capitalised words for changes that lose data or stop pods. Such lines become warnings. */
const DESTRUCTIVE = /\b(ERASED|REBOOTED)\b/;

let sink: DiagnosticSink | undefined;

export function sendDiagnosticsTo(target: DiagnosticSink | undefined): void {
    sink = target;
}

/**
 * Creates the log for a resource's row. `defaultSeverity`: the severity of a line that is neither a warning nor a
 * result. At the level `debug`, "info" replaces "status", so that no line is overwritten.
 */
export function rowLog({ name, urn }: ResourceRow, defaultSeverity: "status" | "info"): Log {
    const [fallbackLog, send] = [prefixedLog(name), sink];
    if (send === undefined || urn === undefined) return fallbackLog;
    const level = readLogLevel(process.env) ?? "normal";
    // With `--diff`, Pulumi prints info and warning messages without their resource, so the name is added. A progress
    // row is narrow, so there the name comes last.
    const withName = (text: string): string =>
        defaultSeverity === "status" && level !== "debug" ? `${text} [${name}]` : `${name}: ${text}`;
    return {
        line(text, minLevel = "normal") {
            const isWarning = DESTRUCTIVE.test(text);
            // `minLevel` is the least verbose level that shows the line, so a "quiet" line is always shown.
            if (LEVELS.indexOf(minLevel) > LEVELS.indexOf(level) && !isWarning) return;
            const severityUnlessWarning = minLevel === "quiet" || level === "debug" ? "info" : defaultSeverity;
            const severity = isWarning ? "warning" : severityUnlessWarning;
            const message = printable(severity === "status" ? text : withName(text));
            send({ urn, severity, message }, () => fallbackLog.line(text, minLevel));
        },
        warn(text, stage) {
            const message = printable(withName(withStage(text, stage)));
            send({ urn, severity: "warning", message }, () => fallbackLog.warn(text, stage));
        },
        status(text) {
            if (level === "normal") send({ urn, severity: "status", message: printable(text) }, () => undefined);
        },
    };
}
