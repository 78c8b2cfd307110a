import { isUtf8 } from "node:buffer";
import type { TextPosition } from "../adapters/local/yaml-text";
import { type Diagnostics, FILE_START } from "./diagnostics";

/** Decodes UTF-8 or UTF-16, with any kind of line ending. Invalid bytes are reported and become U+FFFD. */
export function decodeText(bytes: Buffer, diagnostics: Diagnostics): string {
    const encoding = detectEncoding(bytes);
    const decoded = new TextDecoder(encoding).decode(bytes);
    const text = decoded.includes("\n") ? decoded : decoded.replaceAll("\r", "\n");
    if (encoding === "utf-8" ? !isUtf8(bytes) : text.includes("\0")) {
        diagnostics.errorAt(
            findPosition(text, /\ufffd/) ?? FILE_START,
            "the file is not UTF-8 or UTF-16; save it as UTF-8",
        );
    }
    return text;
}

/**
 * Detects the encoding from the byte order mark, or from the zero byte of a leading ASCII character (YAML 1.2, section
 * 5.2).
 */
function detectEncoding([first, second]: Buffer): string {
    if ((first === 0xfe && second === 0xff) || first === 0) return "utf-16be";
    return (first === 0xff && second === 0xfe) || second === 0 ? "utf-16le" : "utf-8";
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
