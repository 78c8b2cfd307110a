import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { findPulumi } from "../support/find-pulumi";
import type { PreviewCost, Previewing, Stack } from "./previewing";
import { Other } from "./process";
import { type Figure, medianRatio, notMeasured } from "./table";
import type { ClusterSize, World } from "./world";

const GOAL = 2;

/** `pulumi preview` of a pool of unchanged workers and of as many trivial dynamic resources, in turns. The median counts. */
export async function previewPool(size: ClusterSize, runs: number): Promise<Figure[]> {
    const cli = findPulumi();
    if (cli === undefined) return notMeasured("the preview of a pool", "the Pulumi CLI");
    const folder = await mkdtemp(join(tmpdir(), "mke-bench-"));
    try {
        const [workers, trivial] = await deploy(cli, size, folder);
        const [own, baseline]: [PreviewCost[], PreviewCost[]] = [[], []];
        for (let run = 0; run < runs; run += 1) {
            baseline.push(await inNewProcess((process) => process.ask("preview", trivial)));
            own.push(await inNewProcess((process) => process.ask("preview", workers)));
        }
        const title = `preview of ${size.workers} unchanged workers`;
        const comparison = { baselineName: "trivial dynamic resources", goal: GOAL };
        const figure = (name: string, cost: keyof PreviewCost, unit: string): Figure =>
            medianRatio(`${title}: ${name}`, cost, { own, baseline }, { ...comparison, unit });
        return [figure("time", "seconds", "s"), figure("peak memory", "memory", "MiB")];
    } finally {
        await rm(folder, { recursive: true });
    }
}

/** The simulated cluster ends before the previews, which contact no host. */
async function deploy(cli: string, size: ClusterSize, folder: string): Promise<readonly [Stack, Stack]> {
    const world = new Other<World>("world.js");
    try {
        const { controllers, workers } = await world.ask("start", size);
        const hosts = workers.map(({ host, connection }) => ({ host, connection }));
        const stackOf = (kind: Stack["kind"]): Stack => ({ cli, kind, controllers, hosts, state: join(folder, kind) });
        const stacks = [stackOf("workers"), stackOf("trivial")] as const;
        for (const stack of stacks) await inNewProcess((process) => process.ask("deploy", stack));
        return stacks;
    } finally {
        world.end();
    }
}

function inNewProcess<T>(action: (process: Other<Previewing>) => Promise<T>): Promise<T> {
    return Other.using("previewing.js", action);
}
