const SECONDS_PER_UNIT: Readonly<Record<string, number>> = { h: 3600, m: 60, s: 1, ms: 0.001 };
const DURATION_PART = /(\d+(?:\.\d+)?)(ms|h|m|s)/g;

/** Converts a Go duration, such as `1m30s`, to whole seconds. Returns 0 for an empty text, and undefined for an invalid one. */
export function parseGoDuration(text: string): number | undefined {
    if (!["", "0"].includes(text.replace(DURATION_PART, ""))) return undefined;
    const parts = [...text.matchAll(DURATION_PART)].map(
        ([, amount, unit = ""]) => Number(amount) * (SECONDS_PER_UNIT[unit] ?? 0),
    );
    return Math.ceil(parts.reduce((sum, part) => sum + part, 0));
}
