/**
 * Pulumi's progress display has one row per resource. To show a log message on that row, the provider sends the Pulumi
 * engine a "diagnostic": the message together with the resource's URN. If that is not possible, the message is printed
 * as plain text with the resource's name as a prefix.
 */
import { readLogLevel, type Log, prefixedLog, withStage } from "./log";
import { LEVELS } from "./log-levels";
import { formatMessage, withSummarySuffix } from "./message";
import { printable } from "./text";

export interface ResourceRow {
    readonly name: string;
    readonly urn: string | undefined;
}

export interface Diagnostic {
    readonly urn: string;
    /** The row's next message overwrites a "status". Pulumi repeats "info" and "warning" at the end of the run. */
    readonly severity: "status" | "info" | "warning";
    readonly message: string;
}

/** Sends a diagnostic to the Pulumi engine. Calls `fallBack` if the diagnostic cannot be delivered. */
export type DiagnosticSink = (diagnostic: Diagnostic, fallBack: () => void) => void;

let sink: DiagnosticSink | undefined;

export function sendDiagnosticsTo(target: DiagnosticSink | undefined): void {
    sink = target;
    warnedResources.clear();
}

/** The names of the resources that have printed each warning of several lines. */
const warnedResources = new Map<string, readonly string[]>();

/** A warning about the cluster can arise for every node, and in every attempt. Its details are printed once. */
function withoutRepetition(name: string, text: string): string | undefined {
    const [what = "", ...details] = text.split("\n");
    if (details.length === 0) return text;
    const earlier = warnedResources.get(text) ?? [];
    if (earlier.includes(name)) return undefined;
    warnedResources.set(text, [...earlier, name]);
    return earlier[0] === undefined ? text : formatMessage({ what, advice: `See the same warning of ${earlier[0]}.` });
}

/**
 * Creates the log for a resource's row. `defaultSeverity` applies to ordinary lines: "status" suits the progress of an
 * operation, and "info" suits messages that must stay visible.
 */
export function rowLog({ name, urn }: ResourceRow, defaultSeverity: "status" | "info"): Log {
    const fallbackLog = prefixedLog(name);
    const send = sink;
    if (send === undefined || urn === undefined) return fallbackLog;
    const level = readLogLevel(process.env) ?? "normal";
    // With `--diff`, Pulumi prints info and warning messages without their resource, so the resource's name is added. A
    // log that shows progress puts the name last, because the row has little room for the text.
    const [prefix, suffix] = defaultSeverity === "status" && level !== "debug" ? ["", ` [${name}]`] : [`${name}: `, ""];
    const withName = (text: string, severity: Diagnostic["severity"]): string => {
        if (severity === "status") return printable(text);
        const named = printable(prefix + text);
        return severity === "warning" ? withSummarySuffix(named, printable(suffix)) : named + printable(suffix);
    };
    return {
        line(text, minLevel = "normal", { isDestructive = false } = {}) {
            // The levels are "quiet", "normal" and "debug". `minLevel` is the least verbose level that shows the line.
            const isTooVerbose = LEVELS.indexOf(minLevel) > LEVELS.indexOf(level);
            if (isTooVerbose && !isDestructive) return;
            // Use "info" for lines that must not be overwritten: every line of a debug log, and lines that are shown
            // even at the level "quiet", such as the result of an operation.
            const severityUnlessWarning = minLevel === "quiet" || level === "debug" ? "info" : defaultSeverity;
            const severity = isDestructive ? "warning" : severityUnlessWarning;
            send({ urn, severity, message: withName(text, severity) }, () => fallbackLog.line(text, minLevel));
        },
        warn(text, stage) {
            const news = withoutRepetition(name, text);
            if (news === undefined) return;
            const message = withName(withStage(news, stage), "warning");
            send({ urn, severity: "warning", message }, () => fallbackLog.warn(text, stage));
        },
        status(text) {
            if (level === "normal") send({ urn, severity: "status", message: printable(text) }, () => undefined);
        },
    };
}
