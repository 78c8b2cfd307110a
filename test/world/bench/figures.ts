/** Builds the figures that the benchmarks report, and formats them as a Markdown table. */

/** One row of the results table. */
export interface Figure {
    /** The name of the measured quantity. */
    readonly name: string;
    readonly measured: string;
    /** The baseline and its value. Empty if the goal is an absolute number. */
    readonly reference: string;
    readonly goal: string;
    /** False if the goal is missed, which fails the benchmark. */
    readonly met: boolean;
}

export interface Comparison {
    readonly measured: number;
    readonly baseline: number;
    readonly baselineName: string;
    readonly unit: string;
    /** The highest acceptable ratio of `measured` to `baseline`. */
    readonly goal: number;
}

/** Compares a cost with a baseline from the same run, so that the goal does not depend on the machine. */
export function ratio(what: string, { measured, baseline, baselineName, unit, goal }: Comparison): Figure {
    const amount = (value: number): string => `${Number(value.toPrecision(3))} ${unit}`;
    const reference = `${baselineName}: ${amount(baseline)}`;
    if (baseline === 0) return withoutBaseline(what, `${amount(measured)}, ratio not measured`, reference);
    return {
        name: what,
        measured: `${amount(measured)} = ${(measured / baseline).toFixed(2)}×`,
        reference,
        goal: `≤ ${goal}×`,
        met: measured <= goal * baseline,
    };
}

/** Returns a figure that has no goal to check. `reference` explains why. */
export function withoutBaseline(what: string, measured: string, reference: string): Figure {
    return { name: what, measured, reference, goal: "not checked", met: true };
}

/** Compares the median of one cost in the provider's runs with its median in the baseline's runs. */
export function medianRatio<Cost extends string>(
    what: string,
    cost: Cost,
    runs: Readonly<Record<"measured" | "baseline", readonly Readonly<Record<Cost, number>>[]>>,
    comparison: Omit<Comparison, "measured" | "baseline">,
): Figure {
    const medianOf = (side: keyof typeof runs): number => median(runs[side].map((run) => run[cost]));
    return ratio(what, { ...comparison, measured: medianOf("measured"), baseline: medianOf("baseline") });
}

/** Prints why a benchmark cannot run on this machine, and returns no figures. */
export function notMeasured(what: string, needs: string): Figure[] {
    console.log(`not measured: ${what}; needs ${needs}`);
    return [];
}

export function median(values: readonly number[]): number {
    const sorted = values.toSorted((a, b) => a - b);
    return ((sorted[(sorted.length - 1) >> 1] ?? NaN) + (sorted[sorted.length >> 1] ?? NaN)) / 2;
}

const HEADER = ["Figure", "Measured", "Baseline", "Goal", ""];

export function formatFigures(figures: readonly Figure[]): string {
    const rows = figures.map(({ name: what, measured, reference, goal, met }) => [
        what,
        measured,
        reference,
        goal,
        met ? "" : "MISSED",
    ]);
    return markdownTable([HEADER, ...rows]);
}

/** The first row is the header. */
export function markdownTable(rows: readonly (readonly string[])[]): string {
    const widths = (rows[0] ?? []).map((_, column) => Math.max(3, ...rows.map((row) => row[column]?.length ?? 0)));
    const line = (cells: readonly string[]): string => `| ${cells.join(" | ")} |`;
    const [header = "", ...body] = rows.map((row) => line(row.map((cell, column) => cell.padEnd(widths[column] ?? 0))));
    return [header, line(widths.map((width) => "-".repeat(width))), ...body].join("\n");
}
