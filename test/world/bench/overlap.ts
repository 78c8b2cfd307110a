/**
 * Measures how much faster the default cluster bootstraps because the joins of controllers overlap. Controllers join
 * etcd one at a time, under a cluster-wide lock (see docs/safety.md 14). A controller that has joined etcd may release
 * that lock before its Node is Ready, so that the next join starts sooner.
 */
import { join } from "node:path";
import { binaryIn } from "../lab/from-blank";
import { findPulumi } from "../support/find-pulumi";
import { defaultCluster, onBlankMachines, withLab } from "./clusters";
import { secondsOf } from "./measure";
import { withEngine } from "./setup";
import { type Figure, median, notMeasured, ratio } from "./figures";

/** Releasing the lock early complicates the control flow, so it must save at least 5 %. */
const GOAL = 0.95;

export async function benchOverlap(runs: number): Promise<Figure[]> {
    const [k0s, cli] = [binaryIn("K0S_BINARY"), findPulumi()];
    if (k0s === undefined || cli === undefined || process.env["KUBE_ROUTER_BINARY"] === undefined)
        return notMeasured("overlapping joins", "K0S_BINARY, KUBE_ROUTER_BINARY and the Pulumi CLI");
    const cluster = await defaultCluster();
    const [overlapping, serial]: [number[], number[]] = [[], []];
    await withLab(async () => {
        const program = cluster.program(await cluster.releaseOf(k0s));
        const timeBootstrap = (preload: readonly string[]): Promise<number> =>
            onBlankMachines(cluster, () =>
                withEngine(cli, (engine) => secondsOf(() => engine.up(program)), { preload }),
            );
        for (let run = 0; run < runs; run += 1) {
            serial.push(await timeBootstrap([join(__dirname, "without-overlap.js")]));
            overlapping.push(await timeBootstrap([]));
        }
    });
    const baseline = { baseline: median(serial), baselineName: "without the overlap" };
    return [
        ratio("bootstrap with overlapping joins", {
            ...baseline,
            measured: median(overlapping),
            unit: "s",
            goal: GOAL,
        }),
    ];
}
