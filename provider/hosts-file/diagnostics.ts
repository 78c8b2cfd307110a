import type { Path, TextPosition, YamlDocument } from "../adapters/local/yaml-text";
import { InputError } from "../basics/errors";
import { singleLine } from "../basics/single-line";
import { formatCount, shortList } from "../basics/text";

export interface Diagnostic extends TextPosition {
    readonly message: string;
    /** The field it is about; empty for the file as a whole. */
    readonly path: Path;
}

/** Reports on the fields of one YAML document. */
export interface Reporter {
    readonly error: (path: Path, message: string) => void;
    readonly warn: (path: Path, message: string) => void;
}

export const FILE_START: TextPosition = { line: 1, column: 1 };

/** Matches `OUTPUT_LINES` in basics/errors.ts, the number of output lines that an error message shows. */
const MAX_ERRORS_SHOWN = 12;

/** Collects the errors and warnings that are found while a hosts file is parsed. */
export class Diagnostics {
    readonly errors: Diagnostic[] = [];
    readonly warnings: Diagnostic[] = [];

    errorAt(position: TextPosition, message: string): void {
        this.errors.push({ ...position, message, path: [] });
    }

    warnAt(position: TextPosition, message: string): void {
        this.warnings.push({ ...position, message, path: [] });
    }

    /** `formatMessage` is applied to each message. */
    reporterFor({ textPositionOf }: YamlDocument, formatMessage = (message: string): string => message): Reporter {
        const appendTo =
            (list: Diagnostic[]) =>
            (path: Path, message: string): void => {
                list.push({ ...textPositionOf(path), message: formatMessage(message), path });
            };
        return { error: appendTo(this.errors), warn: appendTo(this.warnings) };
    }
}

export function formatDiagnostic(file: string, { line, column, message }: Diagnostic): string {
    return singleLine(`${file}:${line}:${column}: ${message}`);
}

/** One line per distinct message, so that a field set on every host is reported once. */
export function formatWarnings(file: string, warnings: readonly Diagnostic[]): string[] {
    const groups = new Map<string, { readonly first: Diagnostic; readonly lines: Set<string> }>();
    for (const warning of sortByPosition(warnings)) {
        const { first, lines } = groups.getOrInsert(warning.message, { first: warning, lines: new Set() });
        if (warning.line !== first.line) lines.add(String(warning.line));
    }
    return [...groups.values()].map(
        ({ first, lines }) =>
            formatDiagnostic(file, first) + (lines.size === 0 ? "" : ` (also line ${shortList([...lines])})`),
    );
}

export function invalidFileError(file: string, errors: readonly Diagnostic[]): InputError {
    const lines = [...new Set(sortByPosition(errors).map((error) => formatDiagnostic(file, error)))];
    const truncationNote = lines.length > MAX_ERRORS_SHOWN ? `; the first ${MAX_ERRORS_SHOWN} are listed` : "";
    return new InputError({
        stage: `reading ${file}`,
        what: `found ${formatCount(lines.length, "error")}${truncationNote}`,
        evidence: lines.slice(0, MAX_ERRORS_SHOWN),
        advice: "Correct the file. No host was contacted.",
    });
}

function sortByPosition(diagnostics: readonly Diagnostic[]): Diagnostic[] {
    return diagnostics.toSorted((a, b) => a.line - b.line || a.column - b.column);
}
