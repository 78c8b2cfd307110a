const NANOSECONDS: Readonly<Record<string, number>> = { h: 36e11, m: 6e10, s: 1e9, ms: 1e6, us: 1e3, µs: 1e3, ns: 1 };
const DURATION_PART = /(\d+(?:\.\d+)?|\.\d+)([muµn]?s|h|m)/g;

/** Converts a Go duration, such as `1m30s`. Returns 0 for an empty text, and undefined for an invalid one. */
export function parseGoNanoseconds(text: string): number | undefined {
    if (!["", "0"].includes(text.replace(DURATION_PART, ""))) return undefined;
    const parts = [...text.matchAll(DURATION_PART)].map(
        ([, amount, unit = ""]) => Number(amount) * (NANOSECONDS[unit] ?? 0),
    );
    return Math.round(parts.reduce((sum, part) => sum + part, 0));
}

/** In whole seconds. */
export function parseGoDuration(text: string): number | undefined {
    const nanoseconds = parseGoNanoseconds(text);
    return nanoseconds && Math.ceil(nanoseconds / 1e9);
}
