/** Measures how the API traffic of one worker's removal grows with the rest of the cluster. */
import { withProcess } from "./bench-process";
import { type Figure, ratio } from "./figures";
import { REMOVAL_CASES, type RemovalName } from "./removal-cases";

const MAX_RATIO = 2;
const GROWTH = 10;

/** Compares each removal in a cluster with `workloadCount` other workloads, and in one that is ten times larger. */
export function benchRemovals(
    workloadCount = 100,
    names = Object.keys(REMOVAL_CASES) as RemovalName[],
): Promise<Figure[]> {
    return withProcess("removal-process", async (call) => {
        const figures: Figure[] = [];
        for (const name of names) {
            const small = await call("remove", name, workloadCount);
            const large = await call("remove", name, GROWTH * workloadCount);
            const title = `removal beside ${GROWTH * workloadCount} workloads: ${name}`;
            const goal = { maxRatio: MAX_RATIO, baselineName: `${workloadCount} workloads` };
            figures.push(
                ratio(title, large.requests, small.requests, { ...goal, unit: "requests" }),
                ratio(title, large.kibibytes, small.kibibytes, { ...goal, unit: "KiB" }),
            );
        }
        return figures;
    });
}
