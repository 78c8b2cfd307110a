/** Compares `pulumi preview` of a pool of unchanged workers with a preview of as many trivial dynamic resources. */
import { join } from "node:path";
import { findPulumi } from "../support/find-pulumi";
import { BenchProcess } from "./bench-process";
import type { BenchStack, PreviewCost, PulumiMethods } from "./pulumi-process";
import { withTempFolder } from "./setup";
import type { ClusterSize, SimulationMethods } from "./simulation-process";
import { type Figure, medianRatio, notMeasured } from "./figures";

/** The highest acceptable multiple of the trivial resources' time and memory. */
const GOAL = 2;

/** Previews the two stacks alternately, and reports the medians. */
export async function benchPoolPreview(size: ClusterSize, runs: number): Promise<Figure[]> {
    const cli = findPulumi();
    if (cli === undefined) return notMeasured("the preview of a pool", "the Pulumi CLI");
    const [measured, baseline]: [PreviewCost[], PreviewCost[]] = [[], []];
    await withTempFolder(async (folder) => {
        const [workers, trivial] = await deployStacks(cli, size, folder);
        for (let run = 0; run < runs; run += 1) {
            baseline.push(await inNewProcess((child) => child.call("preview", trivial)));
            measured.push(await inNewProcess((child) => child.call("preview", workers)));
        }
    });
    const title = `preview of ${size.workers} unchanged workers`;
    const comparison = { baselineName: "trivial dynamic resources", goal: GOAL };
    const figure = (name: string, cost: keyof PreviewCost, unit: string): Figure =>
        medianRatio(`${title}: ${name}`, cost, { measured, baseline }, { ...comparison, unit });
    return [figure("time", "seconds", "s"), figure("peak memory", "memory", "MiB")];
}

/** The simulated cluster is stopped after the deployments, because a preview contacts no host. */
function deployStacks(cli: string, size: ClusterSize, folder: string): Promise<readonly [BenchStack, BenchStack]> {
    return BenchProcess.using("simulation-process.js", async (simulation: BenchProcess<SimulationMethods>) => {
        const { controllers, workers } = await simulation.call("start", size);
        const hosts = workers.map(({ host, connection }) => ({ host, connection }));
        const stackOf = (kind: BenchStack["kind"]): BenchStack => ({
            cli,
            kind,
            controllers,
            hosts,
            stateFile: join(folder, kind),
        });
        const stacks = [stackOf("workers"), stackOf("trivial")] as const;
        for (const stack of stacks) await inNewProcess((child) => child.call("deploy", stack));
        return stacks;
    });
}

function inNewProcess<T>(action: (child: BenchProcess<PulumiMethods>) => Promise<T>): Promise<T> {
    return BenchProcess.using("pulumi-process.js", action);
}
