/** Builds the figures that the benchmarks report, and formats them as a Markdown table. */

/** One row of the results table. */
export interface Figure {
    /** The name of the measured quantity. */
    readonly name: string;
    readonly measured: string;
    /** The baseline's name and value. Empty if the goal is an absolute number. */
    readonly baseline: string;
    readonly goal: string;
    /** False if the goal is missed, which fails the benchmark. */
    readonly isMet: boolean;
}

export interface RatioGoal {
    /** The highest acceptable ratio of the measured value to the baseline's value. */
    readonly maxRatio: number;
    readonly baselineName: string;
    readonly unit: string;
}

/** The results of repeated measurements, each with the same numeric fields. */
type Samples<Field extends string> = readonly Readonly<Record<NoInfer<Field>, number>>[];

/** Compares a cost with a baseline from the same run, so that the goal does not depend on the machine. */
export function ratio(name: string, measured: number, baseline: number, goal: RatioGoal): Figure {
    const format = (value: number) => `${Number(value.toPrecision(3))} ${goal.unit}`;
    const baselineText = `${goal.baselineName}: ${format(baseline)}`;
    if (baseline === 0) return withoutGoal(name, `${format(measured)}, ratio not measured`, baselineText);
    return {
        name,
        measured: `${format(measured)} = ${(measured / baseline).toFixed(2)}×`,
        baseline: baselineText,
        goal: `≤ ${goal.maxRatio}×`,
        isMet: measured <= goal.maxRatio * baseline,
    };
}

/** Returns a figure whose goal cannot be checked. The reason appears in the baseline's column. */
export function withoutGoal(name: string, measured: string, reason: string): Figure {
    return { name, measured, baseline: reason, goal: "not checked", isMet: true };
}

/** Prints why a benchmark cannot run on this machine, and returns no figures. */
export function notMeasured(benchmark: string, prerequisites: string): Figure[] {
    console.log(`not measured: ${benchmark}; needs ${prerequisites}`);
    return [];
}

export function median<Field extends string>(samples: Samples<Field>, field: Field): number {
    const sorted = samples.map((sample) => sample[field]).sort((a, b) => a - b);
    const middle = (sorted.length - 1) / 2;
    return ((sorted[Math.floor(middle)] ?? NaN) + (sorted[Math.ceil(middle)] ?? NaN)) / 2;
}

export function minimum<Field extends string>(samples: Samples<Field>, field: Field): number {
    return Math.min(...samples.map((sample) => sample[field]));
}

export function maximum<Field extends string>(samples: Samples<Field>, field: Field): number {
    return Math.max(...samples.map((sample) => sample[field]));
}

export function formatFigures(figures: readonly Figure[]): string {
    const rows = figures.map((row) => [row.name, row.measured, row.baseline, row.goal, row.isMet ? "" : "MISSED"]);
    return markdownTable(["Figure", "Measured", "Baseline", "Goal", ""], rows);
}

/** Each column is as wide as its longest cell, and at least as wide as Markdown's separator `---`. */
export function markdownTable(header: readonly string[], rows: readonly (readonly string[])[]): string {
    const widthOf = (column: number) => Math.max(3, ...[header, ...rows].map((row) => row[column]?.length ?? 0));
    const separator = header.map((_, column) => "-".repeat(widthOf(column)));
    const paddedRows = [header, separator, ...rows].map((row) =>
        row.map((cell, column) => cell.padEnd(widthOf(column))),
    );
    return paddedRows.map((row) => `| ${row.join(" | ")} |`).join("\n");
}
