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

/**
 * Generates copies of the text with up to three edits. Each edit deletes or truncates, and inserts a special string.
 */
export function corruptedText(text: string): fc.Arbitrary<string> {
    const damage = fc.record({
        at: fc.nat(text.length),
        deleted: fc.oneof(fc.nat(3), fc.nat(60), fc.constant(text.length)),
        inserted: fc.constantFrom(...SPECIAL_STRINGS),
    });
    return fc
        .array(damage, { minLength: 1, maxLength: 3 })
        .map((edits) =>
            edits.reduce(
                (rest, { at, deleted, inserted }) => rest.slice(0, at) + inserted + rest.slice(at + deleted),
                text,
            ),
        );
}

const SPECIAL_VALUES: readonly unknown[] = [
    ...[null, true, false, 0, -1, 0.5, 2 ** 60, "", "x", "0", "http://[", "__proto__"],
    ...[[], {}, [null], [[]], ["x"], [5], { a: null }],
    JSON.parse('{"__proto__": {"a": 1}, "constructor": 2, "toString": 3, "length": -1}'),
];
const SPECIAL_KEYS = ["__proto__", "toString", "x"];

/**
 * Generates copies of the document with values replaced, removed or added. `extraValues` extends the replacement
 * values.
 */
export function mutatedDocument(document: unknown, extraValues: readonly unknown[] = []): fc.Arbitrary<unknown> {
    const change = fc.record({
        path: fc.array(fc.nat(100), { maxLength: 7 }),
        replacement: fc.constantFrom(undefined, ...SPECIAL_VALUES, ...extraValues),
    });
    return fc
        .array(change, { minLength: 1, maxLength: 2 })
        .map((edits) =>
            edits.reduce<unknown>((value, { path, replacement }) => replaceAt(value, path, replacement), document),
        )
        .map((value) => value ?? null);
}

/** Replaces one nested value. The second argument selects an entry at each level, outermost first. */
function replaceAt(value: unknown, [step, ...path]: readonly number[], replacement: unknown): unknown {
    if (step === undefined || typeof value !== "object" || value === null) return replacement;
    const isList = Array.isArray(value);
    const names = [...Object.keys(value), ...(isList ? [String(value.length)] : SPECIAL_KEYS)];
    const name = names[step % names.length] ?? "";
    const inner: unknown = Object.hasOwn(value, name) ? (value as Record<string, unknown>)[name] : undefined;
    const others = Object.entries(value).filter(([key]) => key !== name);
    const changed = replaceAt(inner, path, replacement);
    const entries = changed === undefined ? others : [...others, [name, changed] as const];
    if (!isList) return Object.fromEntries(entries);
    return entries.sort(([key], [other]) => Number(key) - Number(other)).map(([, item]): unknown => item);
}
