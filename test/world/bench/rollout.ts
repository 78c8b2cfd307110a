/** Measures how the cost per node of a rollout grows with the size of the cluster. */
import { withProcess } from "./bench-process";
import { type Figure, ratio } from "./figures";
import type { RolloutCost, RolloutKind } from "./rollout-process";

/** The factor by which the cost per node may grow from the smallest cluster to a larger cluster. */
const MAX_RATIO = 1.5;
/** The number of workers in the baseline cluster if only one size is given. */
const BASELINE_WORKERS = 2;

/** The rollouts of one group share a process and its cluster, which takes minutes to set up at 1,000 workers. */
const ROLLOUT_GROUPS = [["restart", "reboot"], ["replace"]] as const;
const COSTS = [
    { field: "requests", name: "API requests", unit: "requests" },
    { field: "kibibytes", name: "API bytes", unit: "KiB" },
    { field: "cpuMilliseconds", name: "the provider's CPU time", unit: "ms" },
] as const;

/** Measures a rolling restart of k0s, a rolling reboot with drains, and a replacement of all workers. */
export async function benchRollouts(workerCounts: readonly number[]): Promise<Figure[]> {
    const sizes =
        workerCounts.length > 1 ? workerCounts.toSorted((a, b) => a - b) : [BASELINE_WORKERS, ...workerCounts];
    const [smallest = BASELINE_WORKERS, ...largerSizes] = sizes;
    const figures: Figure[] = [];
    for (const kinds of ROLLOUT_GROUPS) {
        const baselines = await measureRollouts(smallest, kinds);
        for (const size of largerSizes)
            for (const [kind, cost] of await measureRollouts(size, kinds))
                for (const { field, name, unit } of COSTS) {
                    const title = `${kind} ${size} workers: ${name} per node`;
                    const goal = { maxRatio: MAX_RATIO, baselineName: `${smallest} workers`, unit };
                    figures.push(ratio(title, cost[field], baselines.get(kind)?.[field] ?? 0, goal));
                }
    }
    return figures;
}

function measureRollouts(workerCount: number, kinds: readonly RolloutKind[]) {
    return withProcess("rollout-process", async (call) => {
        await call("start", workerCount);
        const costs = new Map<RolloutKind, RolloutCost>();
        for (const kind of kinds) costs.set(kind, await call("rollOut", kind));
        return costs;
    });
}
