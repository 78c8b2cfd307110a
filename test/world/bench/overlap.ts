/**
 * Measures how much faster the default cluster bootstraps because the joins of controllers overlap. Controllers join
 * etcd one at a time, under a cluster-wide lock (see docs/safety.md, rule 14). A controller that has joined etcd may
 * release that lock before its Node is Ready, so that the next join starts sooner.
 */
import { join } from "node:path";
import { binaryIn } from "../lab/from-blank";
import { findPulumi } from "../support/find-pulumi";
import { defaultCluster, onBlankMachines, withLab } from "./clusters";
import { type Figure, median, notMeasured, ratio } from "./figures";
import { repeat, secondsOf } from "./measure";
import { withEngine } from "./setup";

/** Releasing the lock early complicates the control flow, so it must save at least 5 %. */
const GOAL = { maxRatio: 0.95, baselineName: "without the overlap", unit: "s" };

export async function benchOverlap(runs: number): Promise<Figure[]> {
    const [k0s, cli] = [binaryIn("K0S_BINARY"), findPulumi()];
    if (k0s === undefined || cli === undefined || process.env["KUBE_ROUTER_BINARY"] === undefined)
        return notMeasured("overlapping joins", "K0S_BINARY, KUBE_ROUTER_BINARY and the Pulumi CLI");
    const cluster = await defaultCluster();
    const seconds = await withLab(async () => {
        const program = cluster.program(await cluster.releaseOf(k0s));
        const timeBootstrap = (preload: readonly string[]) =>
            onBlankMachines(cluster, () =>
                withEngine(cli, { preload }, (engine) => secondsOf(() => engine.up(program))),
            );
        return repeat(runs, async () => ({
            serial: await timeBootstrap([join(__dirname, "without-overlap.js")]),
            overlapping: await timeBootstrap([]),
        }));
    });
    return [ratio("bootstrap with overlapping joins", median(seconds, "overlapping"), median(seconds, "serial"), GOAL)];
}
