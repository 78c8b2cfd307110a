/** Configures fast-check, and generates corrupted text and JSON documents. */
import fc from "fast-check";
import { FUZZ_SEED } from "./fuzz-seed";

/** The number of runs per property. Set FUZZ_RUNS to raise it. */
const FUZZ_RUNS = Number(process.env["FUZZ_RUNS"] ?? 200);

// A failure prints its seed and a minimal counterexample. Add the counterexample to the property's `examples`.
fc.configureGlobal({ seed: FUZZ_SEED, numRuns: FUZZ_RUNS });

/** Options for slow properties, whose runs take several milliseconds each. */
export const FEWER_RUNS = { numRuns: Math.ceil(FUZZ_RUNS / 8) };

/** The variables that reproduce this run, for use in test titles. */
export const FUZZ_SETTINGS = `FUZZ_SEED=${FUZZ_SEED} FUZZ_RUNS=${FUZZ_RUNS}`;

/** Strings with a special meaning to some parser. */
const SPECIAL_STRINGS = [
    ...["", " ", "\t", "\n", "\r\n", "\0", "\ufeff", "\u2028", "ä", "0", "-1", "1e999", "null", "true", "~", "<<"],
    ...['"', "'", "\\", "`", "$", "%", "{", "}", "[", "]", "(cut)", ":", ",", "-", "=", "#", "|", "&a ", "*a"],
    "!!binary ",
    ...["__proto__", "constructor", "absent", "no", "\n---\n", "\n===== pulumi-mke end 0\n"],
];

/** Generates copies of the text with up to three edits. An edit replaces a range of the text with a special string. */
export function corruptedText(original: string): fc.Arbitrary<string> {
    const edit = fc.record({
        start: fc.nat(original.length),
        length: fc.oneof(fc.nat(3), fc.nat(60), fc.constant(original.length)),
        inserted: fc.constantFrom(...SPECIAL_STRINGS),
    });
    return fc.array(edit, { minLength: 1, maxLength: 3 }).map((edits) => {
        let text = original;
        for (const { start, length, inserted } of edits)
            text = text.slice(0, start) + inserted + text.slice(start + length);
        return text;
    });
}

const SPECIAL_VALUES: readonly unknown[] = [
    ...[null, true, false, 0, -1, 0.5, 2 ** 60, "", "x", "0", "http://[", "__proto__"],
    ...[[], {}, [null], [[]], ["x"], [5], { a: null }],
    JSON.parse('{"__proto__": {"a": 1}, "constructor": 2, "toString": 3, "length": -1}'),
];
const SPECIAL_KEYS = ["__proto__", "toString", "x"];

/** Generates copies of the document with values replaced, removed or added. `extraValues` are more replacements. */
export function mutatedDocument(original: unknown, extraValues: readonly unknown[] = []): fc.Arbitrary<unknown> {
    const edit = fc.record({
        path: fc.array(fc.nat(100), { maxLength: 7 }),
        replacement: fc.constantFrom(undefined, ...SPECIAL_VALUES, ...extraValues),
    });
    return fc.array(edit, { minLength: 1, maxLength: 2 }).map((edits) => {
        let document = original;
        for (const { path, replacement } of edits) document = replaceAt(document, path, replacement);
        return document ?? null;
    });
}

/**
 * Replaces one nested value, or removes the value if `replacement` is undefined. Each number in `path` selects an
 * existing or a new key at one level, outermost first.
 */
function replaceAt(value: unknown, path: readonly number[], replacement: unknown): unknown {
    const [selector, ...innerPath] = path;
    if (selector === undefined || typeof value !== "object" || value === null) return replacement;
    const isList = Array.isArray(value);
    const keys = [...Object.keys(value), ...(isList ? [String(value.length)] : SPECIAL_KEYS)];
    const key = keys[selector % keys.length] ?? "";
    const entries = new Map<string, unknown>(Object.entries(value));
    const child = replaceAt(entries.get(key), innerPath, replacement);
    // A changed key moves to the end of an object, but keeps its position in a list.
    if (child === undefined || !isList) entries.delete(key);
    if (child !== undefined) entries.set(key, child);
    return isList ? [...entries.values()] : Object.fromEntries(entries);
}
