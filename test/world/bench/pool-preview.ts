/** Compares `pulumi preview` of a pool of unchanged workers with a preview of as many trivial dynamic resources. */
import { findPulumi } from "../support/find-pulumi";
import { withProcess } from "./bench-process";
import { type Figure, median, notMeasured, ratio } from "./figures";
import { repeat } from "./measure";
import { withTempFolder } from "./setup";

const TIME_GOAL = { maxRatio: 2, baselineName: "trivial dynamic resources", unit: "s" };
const MEMORY_GOAL = { ...TIME_GOAL, unit: "MiB" };

/** Deploys a stack of each kind, previews the two stacks alternately, and reports the medians. */
export async function benchPoolPreview(workerCount: number, runs: number): Promise<Figure[]> {
    const cli = findPulumi();
    if (cli === undefined) return notMeasured("the preview of a pool", "the Pulumi CLI");
    const previews = await withTempFolder(async (stateFolder) => {
        // The simulated cluster stops after the deployments, because a preview contacts no host.
        const setup = await withProcess("simulation-process", async (callSimulation) => {
            const { controllers, workers } = await callSimulation("start", workerCount);
            const hosts = workers.map(({ host, connection }) => ({ host, connection }));
            const stackSetup = { cli, controllers, hosts, stateFolder };
            await withProcess("pulumi-process", (call) => call("deploy", "pool", stackSetup));
            await withProcess("pulumi-process", (call) => call("deploy", "trivial", stackSetup));
            return stackSetup;
        });
        return repeat(runs, async () => ({
            trivial: await withProcess("pulumi-process", (call) => call("preview", "trivial", setup)),
            pool: await withProcess("pulumi-process", (call) => call("preview", "pool", setup)),
        }));
    });
    const title = `preview of ${workerCount} unchanged workers`;
    const pool = previews.map((run) => run.pool);
    const trivial = previews.map((run) => run.trivial);
    return [
        ratio(`${title}: time`, median(pool, "seconds"), median(trivial, "seconds"), TIME_GOAL),
        ratio(`${title}: peak memory`, median(pool, "memoryMiB"), median(trivial, "memoryMiB"), MEMORY_GOAL),
    ];
}
