/** Benchmarks how the cost per node of a rollout grows with the size of the cluster. */
import { BenchProcess } from "./bench-process";
import type { Change, RolloutCost, Rolling } from "./rolling";
import { type Figure, ratio } from "./figures";

/** The factor by which the cost per node may grow from the smallest cluster to a larger cluster. */
const GOAL = 1.5;
/** The number of workers in the baseline cluster if only one size is given. */
const BASELINE_WORKERS = 2;

/** The changes of one group share a process and its cluster, which takes minutes to set up at 1,000 workers. */
const GROUPS: readonly (readonly Change[])[] = [["restart", "reboot"], ["replace"]];
const COSTS = [
    ["requests", "API requests", "requests"],
    ["kibibytes", "API bytes", "KiB"],
    ["cpuMilliseconds", "the provider's CPU time", "ms"],
] as const;

/** Measures a rolling restart of k0s, a rolling reboot with drains, and a replacement of all workers. */
export async function rollOut(sizes: readonly number[]): Promise<Figure[]> {
    const [smallest = BASELINE_WORKERS, ...larger] =
        sizes.length > 1 ? sizes.toSorted((a, b) => a - b) : [BASELINE_WORKERS, ...sizes];
    const figures: Figure[] = [];
    for (const changes of GROUPS) {
        const baseline = await measure(smallest, changes);
        for (const workers of larger)
            for (const [change, measured] of await measure(workers, changes))
                for (const [cost, name, unit] of COSTS) {
                    const costs = { measured: measured[cost], baseline: baseline.get(change)?.[cost] ?? 0 };
                    const title = `${change} ${workers} workers: ${name} per node`;
                    figures.push(ratio(title, { ...costs, baselineName: `${smallest} workers`, unit, goal: GOAL }));
                }
    }
    return figures;
}

function measure(workers: number, changes: readonly Change[]): Promise<Map<Change, RolloutCost>> {
    return BenchProcess.using("rolling.js", async (process: BenchProcess<Rolling>) => {
        await process.call("start", workers);
        const costs = new Map<Change, RolloutCost>();
        for (const change of changes) costs.set(change, await process.call("roll", change));
        return costs;
    });
}
