import { join } from "node:path";
import { defaultProgram, removeBundles } from "../lab/default-cluster";
import { binaryIn } from "../lab/from-blank";
import { c1, destroyLab } from "../lab/machines";
import { Engine } from "../support/engine";
import { findPulumi } from "../support/find-pulumi";
import { defaultCluster, onBlankMachines } from "./clusters";
import { type Figure, median, ratio, secondsOf } from "./table";

/** Releasing the lock early is hard control flow, so it has to save at least 5 %. */
const GOAL = 0.95;

/** Seconds. */
interface Timings {
    readonly bootstrap: number;
    readonly removal: number;
}

/** What the default cluster gains because joins and resets of controllers overlap (safety.md 14). */
export async function overlaps(runs: number): Promise<Figure[]> {
    const [k0s, cli] = [binaryIn("K0S_BINARY"), findPulumi()];
    if (k0s === undefined || cli === undefined || process.env["KUBE_ROUTER_BINARY"] === undefined) {
        console.log("overlaps are not measured: they need K0S_BINARY, KUBE_ROUTER_BINARY and the Pulumi CLI");
        return [];
    }
    const cluster = await defaultCluster();
    const [own, serial]: [Timings[], Timings[]] = [[], []];
    try {
        const release = await cluster.releaseOf(k0s);
        const measure = async (preload: readonly string[]): Promise<Timings> => {
            const engine = await Engine.start(cli, {
                name: "bench",
                preload,
                show: (text) => process.stderr.write(text),
            });
            const shrunk = defaultProgram({ ...cluster.layout, controllers: [c1], release });
            return onBlankMachines(cluster, async () => ({
                bootstrap: await secondsOf(() => engine.up(cluster.program(release))),
                removal: await secondsOf(() => engine.up(shrunk)),
            })).finally(() => engine.close());
        };
        for (let run = 0; run < runs; run += 1) {
            serial.push(await measure([join(__dirname, "without-overlap.js")]));
            own.push(await measure([]));
        }
    } finally {
        await destroyLab();
        await removeBundles();
    }
    const figure = (name: string, what: keyof Timings): Figure =>
        ratio(name, {
            own: median(own.map((timings) => timings[what])),
            baseline: median(serial.map((timings) => timings[what])),
            ...{ baselineName: "without the overlap", unit: "s", goal: GOAL },
        });
    return [
        figure("bootstrap with overlapping joins", "bootstrap"),
        figure("three controllers to one with overlapping resets", "removal"),
    ];
}
