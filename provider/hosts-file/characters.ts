/** Reports the characters that make a hosts file unreadable. */
import { isUtf8 } from "node:buffer";
import type { TextPosition } from "../adapters/local/yaml-text";
import type { Diagnostics } from "./diagnostics";

/** UTF-32, and UTF-16 without a byte order mark, decode to NUL characters. Valid UTF-8 may contain U+FFFD itself. */
export function reportUndecodable(bytes: Buffer, text: string, diagnostics: Diagnostics): void {
    const position = findPosition(text, isUtf8(bytes) ? /\0/ : /[\0\ufffd]/);
    if (position !== undefined)
        diagnostics.errorAt(position, "the file is not UTF-8, or UTF-16 with a byte order mark; save it as UTF-8");
}

const PASTE_ARTIFACTS: readonly (readonly [RegExp, string])[] = [
    [/^```/, "remove the Markdown code fence (```)"],
    [/[\u00a0\u202f]/, "replace the no-break space with an ordinary space"],
    [/[\u200b\u2060\ufeff]/, "remove the invisible zero-width character"],
    [/[\u2018\u201c\u201e]/, "replace the typographic quotes with straight quotes"],
];

/**
 * Reports characters that typically come from pasting from a web page. Call it only for a file that is already invalid,
 * because most of these characters are legal inside a value.
 */
export function reportPasteArtifacts(text: string, diagnostics: Diagnostics): void {
    const textWithoutComments = text.replace(/(^| )#.*/gm, "");
    for (const [pattern, message] of PASTE_ARTIFACTS) {
        const position = findPosition(textWithoutComments, pattern);
        if (position !== undefined) diagnostics.errorAt(position, message);
    }
}

function findPosition(text: string, pattern: RegExp): TextPosition | undefined {
    for (const [index, line] of text.split("\n").entries()) {
        const column = line.search(pattern) + 1;
        if (column > 0) return { line: index + 1, column };
    }
    return undefined;
}
