/** Logs that appear on a resource's own row in Pulumi's output. */
import { levelIn, type Log, prefixedLog, withStage } from "./log";
import { LEVELS } from "./log-levels";
import { printable } from "./text";

export interface Row {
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

/** Previews capitalise what loses data or stops pods. */
const DESTRUCTIVE = /\b(ERASED|REBOOTED)\b/;

let sink: DiagnosticSink | undefined;

export function sendDiagnosticsTo(target: DiagnosticSink | undefined): void {
    sink = target;
}

/** `ordinary`: the severity of a line that is neither a warning nor a result. At the level `debug`, every line is kept. */
export function rowLog({ name, urn }: Row, ordinary: "status" | "info"): Log {
    const [plain, send] = [prefixedLog(name), sink];
    if (send === undefined || urn === undefined) return plain;
    const level = levelIn(process.env) ?? "normal";
    // With `--diff`, Pulumi prints lasting messages without their resources. A progress row is narrow, so there the name comes last.
    const named = (text: string): string =>
        ordinary === "status" && level !== "debug" ? `${text} [${name}]` : `${name}: ${text}`;
    return {
        line(text, from = "normal") {
            const isWarning = DESTRUCTIVE.test(text);
            if (LEVELS.indexOf(from) > LEVELS.indexOf(level) && !isWarning) return;
            const otherwise = from === "quiet" || level === "debug" ? "info" : ordinary;
            const severity = isWarning ? "warning" : otherwise;
            const message = printable(severity === "status" ? text : named(text));
            send({ urn, severity, message }, () => plain.line(text, from));
        },
        warn(text, stage) {
            const message = printable(named(withStage(text, stage)));
            send({ urn, severity: "warning", message }, () => plain.warn(text, stage));
        },
        status(text) {
            if (level === "normal") send({ urn, severity: "status", message: printable(text) }, () => undefined);
        },
    };
}
