/** One line of the table. */
export interface Figure {
    readonly what: string;
    readonly measured: string;
    /** What it is held against; "" where there is nothing but the goal. */
    readonly reference: string;
    readonly goal: string;
    readonly met: boolean;
}

export interface Comparison {
    readonly own: number;
    readonly baseline: number;
    readonly baselineName: string;
    readonly unit: string;
    /** The highest acceptable ratio of `own` to `baseline`. */
    readonly goal: number;
}

/** Compares a cost with a baseline from the same run, so that the goal does not depend on the machine. */
export function ratio(what: string, { own, baseline, baselineName, unit, goal }: Comparison): Figure {
    const amount = (value: number): string => `${Number(value.toPrecision(3))} ${unit}`;
    const reference = `${baselineName}: ${amount(baseline)}`;
    if (baseline === 0)
        return { what, measured: `${amount(own)}, ratio not measured`, reference, goal: "not checked", met: true };
    return {
        what,
        measured: `${amount(own)} = ${(own / baseline).toFixed(2)}×`,
        reference,
        goal: `≤ ${goal}×`,
        met: own <= goal * baseline,
    };
}

/** `ratio` of the medians of one cost, in the provider's runs and in the baseline's. */
export function medianRatio<Cost extends string>(
    what: string,
    cost: Cost,
    runs: Readonly<Record<"own" | "baseline", readonly Readonly<Record<Cost, number>>[]>>,
    comparison: Omit<Comparison, "own" | "baseline">,
): Figure {
    const of = (side: keyof typeof runs): number => median(runs[side].map((run) => run[cost]));
    return ratio(what, { ...comparison, own: of("own"), baseline: of("baseline") });
}

/** The result of a part that cannot run on this machine. */
export function notMeasured(what: string, needs: string): Figure[] {
    console.log(`not measured: ${what}; needs ${needs}`);
    return [];
}

export function median(values: readonly number[]): number {
    const sorted = values.toSorted((a, b) => a - b);
    return ((sorted[(sorted.length - 1) >> 1] ?? NaN) + (sorted[sorted.length >> 1] ?? NaN)) / 2;
}

export async function secondsOf(action: () => Promise<unknown>): Promise<number> {
    const began = performance.now();
    await action();
    return (performance.now() - began) / 1000;
}

const HEAD = ["Figure", "Measured", "Baseline", "Goal", ""];

/** In Markdown, as docs/performance.md has it. */
export function tableOf(figures: readonly Figure[]): string {
    const rows = figures.map(({ what, measured, reference, goal, met }) => [
        what,
        measured,
        reference,
        goal,
        met ? "" : "MISSED",
    ]);
    return markdownTable([HEAD, ...rows]);
}

/** The first row is the header. */
export function markdownTable(rows: readonly (readonly string[])[]): string {
    const widths = (rows[0] ?? []).map((_, column) => Math.max(3, ...rows.map((row) => row[column]?.length ?? 0)));
    const line = (cells: readonly string[]): string => `| ${cells.join(" | ")} |`;
    const [head = "", ...body] = rows.map((row) => line(row.map((cell, column) => cell.padEnd(widths[column] ?? 0))));
    return [head, line(widths.map((width) => "-".repeat(width))), ...body].join("\n");
}
