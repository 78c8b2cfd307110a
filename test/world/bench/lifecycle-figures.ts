/** The goals of a bootstrap and an upgrade, and the figures that compare the measured runs with them. */
import { type Figure, maximum, median, minimum, ratio, withoutGoal } from "./figures";

/** The default cluster is air-gapped: its images arrive in a bundle. The preloaded cluster already has them. */
export type ClusterKind = "minimal" | "default" | "preloaded";

/** The highest acceptable multiples of a baseline's times. Those of the upgrade assume a patch release. */
type Goals = Readonly<Record<"bootstrap" | "upgrade" | "longestGap", number>>;

export const K0SCTL_GOALS: Readonly<Record<ClusterKind, Goals>> = {
    minimal: { bootstrap: 1.2, upgrade: 1.2, longestGap: 1 },
    // k0s imports the bundle again at each restart, and k0sctl does not wait for that.
    default: { bootstrap: 1.2, upgrade: 1.3, longestGap: 1 },
    preloaded: { bootstrap: 1, upgrade: 1, longestGap: 1 },
};
export const SCRIPT_GOALS: Goals = { bootstrap: 1.2, upgrade: 1.2, longestGap: 1.2 };
const FLOOR_GOAL = { maxRatio: 1.15, baselineName: "k0s and the pods", unit: "s" };

/** The times are in seconds. */
export interface RunResult {
    readonly bootstrap: number;
    readonly upgrade: number;
    readonly floor: number;
    /** The longest time between two successful API writes during the upgrade. */
    readonly longestGap: number;
    /** The number of API writes and of client pods' requests during the upgrade. */
    readonly requests: number;
    readonly failedRequests: number;
    readonly evictions: number;
    /** The upgrade keeps the minor version, so it needs no drain. */
    readonly isPatch: boolean;
}

export interface BaselineResults {
    readonly installer: { readonly name: string };
    /** The nodes that the baseline drains in any upgrade. */
    readonly drains: string;
    readonly goals: Goals;
    readonly runs: readonly RunResult[];
}

export function lifecycleFigures(
    title: string,
    runs: readonly RunResult[],
    baseline: BaselineResults | undefined,
): Figure[] {
    const compare = (label: string, field: keyof Goals): Figure => {
        const [name, seconds] = [`${title}: ${label}`, median(runs, field)];
        if (baseline === undefined) return withoutGoal(name, `${seconds.toFixed(1)} s`, "K0SCTL_BINARY is not set");
        const goal = { maxRatio: baseline.goals[field], baselineName: baseline.installer.name, unit: "s" };
        const figure = ratio(name, seconds, median(baseline.runs, field), goal);
        const rangeOf = (samples: readonly RunResult[]) =>
            ` (${minimum(samples, field).toPrecision(3)} to ${maximum(samples, field).toPrecision(3)} s)`;
        return {
            ...figure,
            measured: figure.measured + rangeOf(runs),
            baseline: figure.baseline + rangeOf(baseline.runs),
        };
    };
    return [
        compare("bootstrap", "bootstrap"),
        compare("upgrade", "upgrade"),
        ratio(`${title}: upgrade against its floor`, median(runs, "upgrade"), median(runs, "floor"), FLOOR_GOAL),
        compare("longest gap between writes in the upgrade", "longestGap"),
        {
            name: `${title}: failed requests in all upgrades`,
            measured: describeFailures(runs),
            baseline: baseline === undefined ? "" : `${baseline.installer.name}: ${describeFailures(baseline.runs)}`,
            goal: "0",
            isMet: runs.every(({ failedRequests }) => failedRequests === 0),
        },
        evictionFigure(title, runs, baseline),
    ];
}

function evictionFigure(title: string, runs: readonly RunResult[], baseline: BaselineResults | undefined): Figure {
    const peer =
        baseline && `${baseline.installer.name}, which drains ${baseline.drains}: ${sum(baseline.runs, "evictions")}`;
    return {
        name: `${title}: evictions in all upgrades`,
        measured: String(sum(runs, "evictions")),
        baseline: peer ?? "",
        goal: "0 for a patch release",
        isMet: runs.every(({ isPatch, evictions }) => !isPatch || evictions === 0),
    };
}

function describeFailures(runs: readonly RunResult[]): string {
    return `${sum(runs, "failedRequests")} of ${sum(runs, "requests")}`;
}

function sum(runs: readonly RunResult[], field: "evictions" | "requests" | "failedRequests"): number {
    return runs.reduce((total, run) => total + run[field], 0);
}
