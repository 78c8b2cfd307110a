import { join } from "node:path";
import { removeBundles } from "../lab/default-cluster";
import { binaryIn } from "../lab/from-blank";
import { destroyLab } from "../lab/machines";
import { Engine } from "../support/engine";
import { findPulumi } from "../support/find-pulumi";
import { defaultCluster, onBlankMachines } from "./clusters";
import { type Figure, median, notMeasured, ratio, secondsOf } from "./table";

/** Releasing the lock early is hard control flow, so it has to save at least 5 %. */
const GOAL = 0.95;

/** What the default cluster gains because the joins of its controllers overlap (safety.md 14). */
export async function overlaps(runs: number): Promise<Figure[]> {
    const [k0s, cli] = [binaryIn("K0S_BINARY"), findPulumi()];
    if (k0s === undefined || cli === undefined || process.env["KUBE_ROUTER_BINARY"] === undefined)
        return notMeasured("overlapping joins", "K0S_BINARY, KUBE_ROUTER_BINARY and the Pulumi CLI");
    const cluster = await defaultCluster();
    const [own, serial]: [number[], number[]] = [[], []];
    try {
        const release = await cluster.releaseOf(k0s);
        const measure = async (preload: readonly string[]): Promise<number> => {
            const engine = await Engine.start(cli, {
                name: "bench",
                preload,
                show: (text) => process.stderr.write(text),
            });
            const bootstrap = (): Promise<number> => secondsOf(() => engine.up(cluster.program(release)));
            return onBlankMachines(cluster, bootstrap).finally(() => engine.close());
        };
        for (let run = 0; run < runs; run += 1) {
            serial.push(await measure([join(__dirname, "without-overlap.js")]));
            own.push(await measure([]));
        }
    } finally {
        await destroyLab();
        await removeBundles();
    }
    const baseline = { baseline: median(serial), baselineName: "without the overlap" };
    return [ratio("bootstrap with overlapping joins", { ...baseline, own: median(own), unit: "s", goal: GOAL })];
}
