/** Formats, shortens and sanitises text for messages. */
import { stripVTControlCharacters } from "node:util";

const ITEMS_SHOWN = 5;
/** No message lists more, except inputs to paste. */
export const MAX_ITEMS = 20;

/** In an error message, the first line is the summary, without the output of remote commands. */
export function firstLine(text: string): string {
    return text.split("\n", 1)[0] ?? "";
}

/** A count with its noun: `1 path`, `3 paths`. */
export function formatCount(count: number, noun: string): string {
    return `${count} ${noun}${count === 1 ? "" : "s"}`;
}

/** The first items and how many more there are: `w1, w2, 5 more`. */
export function shortList(items: readonly string[], maxItems = ITEMS_SHOWN, separator = ", "): string {
    const omittedCount = items.length - maxItems;
    return [...items.slice(0, maxItems), ...(omittedCount > 0 ? [`${omittedCount} more`] : [])].join(separator);
}

/** A list that is complete unless it exceeds `MAX_ITEMS`. Use it in place of `join` for any list that can grow. */
export function formatList(items: readonly string[], separator = ", "): string {
    return shortList(items, MAX_ITEMS, separator);
}

/** A `shortList` with one item on each line, for the evidence of a message. */
export function shortLines(items: readonly string[]): string {
    return shortList(items, ITEMS_SHOWN, "\n");
}

export function formatMiB(bytes: number): string {
    return `${(bytes / 1024 / 1024).toFixed(1)} MiB`;
}

/** For example `20270109T013542Z`, as in the names of backups. */
export function formatCompactTime(time: Date): string {
    return time.toISOString().replace(/\.\d+|[-:]/g, "");
}

/** Control characters other than newline and tab, and bidirectional formatting characters. */
const CONTROL_CHARACTER = /[^\P{Cc}\n\t]|[\u200e\u200f\u202a-\u202e\u2066-\u2069]/u;
const ALL_CONTROL_CHARACTERS = new RegExp(CONTROL_CHARACTER, "gu");

/** Makes text safe for a terminal. A host's output could otherwise move the cursor, or hide or forge lines. */
export function printable(text: string): string {
    if (!CONTROL_CHARACTER.test(text)) return text;
    return stripVTControlCharacters(text).replaceAll("\r\n", "\n").replace(ALL_CONTROL_CHARACTERS, "\ufffd");
}

/** Applies `printable` to every string and key in plain data. */
export function deepPrintable<T>(data: T): T {
    if (typeof data === "string") return printable(data) as T;
    if (Array.isArray(data)) return data.map(deepPrintable) as T;
    if (typeof data !== "object" || data === null) return data;
    return Object.fromEntries(Object.entries(data).map(([key, value]) => [printable(key), deepPrintable(value)])) as T;
}
