/** Compares `pulumi preview` of a pool of unchanged workers with a preview of as many trivial dynamic resources. */
import { findPulumi } from "../support/find-pulumi";
import { withProcess } from "./bench-process";
import { type Figure, median, notMeasured, ratio } from "./figures";
import { repeat } from "./measure";
import { withTempFolder } from "./setup";

const TIME_GOAL = { maxRatio: 2, baselineName: "trivial dynamic resources", unit: "s" };
const LIVE_GOAL = { maxRatio: 1.1, baselineName: "the offline preview", unit: "s" };
const MEMORY_GOAL = { ...TIME_GOAL, unit: "MiB" };

/** Deploys a stack of each kind, previews the two stacks alternately, and reports the medians. */
export async function benchPoolPreview(workerCount: number, runs: number): Promise<Figure[]> {
    const cli = findPulumi();
    if (cli === undefined) return notMeasured("the preview of a pool", "the Pulumi CLI");
    const previews = await withTempFolder((stateFolder) =>
        withProcess("simulation-process", async (callSimulation) => {
            const { controllers, workers } = await callSimulation("start", workerCount);
            const hosts = workers.map(({ host, connection }) => ({ host, connection }));
            const setup = { cli, controllers, hosts, stateFolder };
            await withProcess("pulumi-process", (call) => call("deploy", "pool", setup));
            await withProcess("pulumi-process", (call) => call("deploy", "trivial", setup));
            return repeat(runs, async () => {
                const trivial = await withProcess("pulumi-process", (call) =>
                    call("preview", "trivial", setup, "offline"),
                );
                const pool = await withProcess("pulumi-process", (call) => call("preview", "pool", setup, "offline"));
                await callSimulation("takeNodeListings");
                const live = await withProcess("pulumi-process", (call) => call("preview", "pool", setup, "live"));
                if ((await callSimulation("takeNodeListings")) === 0) throw new Error("the live preview read no Nodes");
                return { trivial, pool, live };
            });
        }),
    );
    const live = previews.map((run) => run.live);
    const title = `preview of ${workerCount} unchanged workers`;
    const pool = previews.map((run) => run.pool);
    const trivial = previews.map((run) => run.trivial);
    return [
        ratio(`${title}: time`, median(pool, "seconds"), median(trivial, "seconds"), TIME_GOAL),
        ratio(`${title}: peak memory`, median(pool, "memoryMiB"), median(trivial, "memoryMiB"), MEMORY_GOAL),
        ratio(`${title}: live`, median(live, "seconds"), median(pool, "seconds"), LIVE_GOAL),
    ];
}
