import { Other } from "./process";
import type { Change, RolloutCost, Rolling } from "./rolling";
import { type Figure, ratio } from "./table";

/** How much the cost per node may grow from the smallest cluster to a larger one. */
const GOAL = 1.5;
/** The baseline if only one size is given. */
const FEWEST_WORKERS = 2;

const CHANGES: readonly Change[] = ["restart", "reboot", "replace"];
const COSTS = [
    ["requests", "API requests", "requests"],
    ["kibibytes", "API bytes", "KiB"],
    ["cpuMilliseconds", "the provider's CPU time", "ms"],
] as const;

/** A rolling restart of k0s, a rolling reboot with drains, and a replacement of all workers. Each measurement runs in a new process. */
export async function rollOut(sizes: readonly number[]): Promise<Figure[]> {
    const [smallest = FEWEST_WORKERS, ...larger] =
        sizes.length > 1 ? sizes.toSorted((a, b) => a - b) : [FEWEST_WORKERS, ...sizes];
    const figures: Figure[] = [];
    for (const change of CHANGES) {
        const baseline = await measure(smallest, change);
        for (const workers of larger) {
            const own = await measure(workers, change);
            for (const [cost, name, unit] of COSTS) {
                const costs = { own: own[cost], baseline: baseline[cost] };
                const title = `${change} ${workers} workers: ${name} per node`;
                figures.push(ratio(title, { ...costs, baselineName: `${smallest} workers`, unit, goal: GOAL }));
            }
        }
    }
    return figures;
}

function measure(workers: number, change: Change): Promise<RolloutCost> {
    return Other.using("rolling.js", async (process: Other<Rolling>) => {
        await process.ask("start", workers);
        return process.ask("roll", change);
    });
}
