/** Compares Pulumi with k0sctl in replacing all three controllers of a lab cluster behind a load balancer. */
import assert from "node:assert/strict";
import { LOG_VARIABLE } from "../../../provider/basics/log";
import { waitForStableNodes } from "../lab/checks";
import type { Release } from "../lab/default-cluster";
import { binaryIn, clusterProgram, type Layout } from "../lab/from-blank";
import { listEtcdMembers } from "../lab/inspect";
import { c1, c2, c3, c4, c5, type Machine, machineAt, runOn, w1 } from "../lab/machines";
import { ApiWriter } from "../lab/api-writer";
import type { Engine } from "../support/engine";
import { findPulumi } from "../support/find-pulumi";
import { type BenchCluster, minimalCluster, onBlankMachines, withLab } from "./clusters";
import { k0sctlSpec, pulumiInstaller, waitUntilAllReady } from "./installers";
import { k0sctlApply } from "./k0sctl";
import { secondsOf } from "./measure";
import { withEngine } from "./setup";
import { type Figure, medianRatio, notMeasured } from "./figures";

/** The resources are keyed by position, so Pulumi replaces each controller with the machine that takes its place. */
const BEFORE: Layout = { controllers: [c1, c2, c3], workers: [w1], isKeyedByPosition: true };
const AFTER: Layout = { ...BEFORE, controllers: [c4, c5, machineAt("c6", 16)] };
const BOTH: Layout = { ...BEFORE, controllers: [...BEFORE.controllers, ...AFTER.controllers] };

interface ReplacementSteps {
    readonly bootstrap: () => Promise<unknown>;
    readonly replace: () => Promise<unknown>;
}

interface ReplacementResult {
    readonly seconds: number;
    /** The longest time between two successful API writes, in seconds. */
    readonly longestGap: number;
}

export async function benchReplacement(runs: number): Promise<Figure[]> {
    const [k0s, k0sctl, cli] = [binaryIn("K0S_BINARY"), process.env["K0SCTL_BINARY"], findPulumi()];
    if (k0s === undefined || k0sctl === undefined || cli === undefined)
        return notMeasured("replacing three controllers", "K0S_BINARY, K0SCTL_BINARY and the Pulumi CLI");
    process.env[LOG_VARIABLE] = "debug";
    const [baseline, measured]: [ReplacementResult[], ReplacementResult[]] = [[], []];
    await withLab(async (folder) => {
        const cluster = { ...(await minimalCluster(folder, false)), layout: BOTH };
        const release = await cluster.releaseOf(k0s);
        for (let run = 0; run < runs; run += 1) {
            baseline.push(await measure(k0sctlSteps(k0sctl, cluster, release), cluster, release));
            measured.push(await withEngine(cli, (engine) => measure(pulumiSteps(engine, release), cluster, release)));
        }
    });
    const comparison = { baselineName: "k0sctl apply", unit: "s", goal: 1 };
    return [
        medianRatio("replacing three controllers", "seconds", { measured, baseline }, comparison),
        medianRatio("longest gap between writes in the replacement", "longestGap", { measured, baseline }, comparison),
    ];
}

function pulumiSteps(engine: Engine, release: Release): ReplacementSteps {
    const up = (layout: Layout) => () =>
        pulumiInstaller({ program: ({ k0s }) => clusterProgram(layout, k0s) }, engine).bootstrap(release);
    return { bootstrap: up(BEFORE), replace: up(AFTER) };
}

/**
 * k0sctl stops a controller before it runs `k0s etcd leave` there, so the etcd member remains. With three dead members
 * of six, etcd would lose its quorum. So k0sctl resets two controllers and then the third, and after each reset the
 * dead members are removed through a new controller.
 */
function k0sctlSteps(k0sctl: string, cluster: BenchCluster, release: Release): ReplacementSteps {
    const apply = (layout: Layout, reset?: readonly Machine[]): Promise<void> =>
        k0sctlApply(k0sctl, k0sctlSpec({ ...cluster, layout }, release, reset));
    return {
        bootstrap: () => apply(BEFORE),
        async replace() {
            await apply(BOTH);
            for (const reset of [[c1, c2], [c3]]) {
                await apply({ ...AFTER, controllers: [...AFTER.controllers, ...new Set([...reset, c3])] }, reset);
                const members = await memberNames();
                for (const { name, address } of reset.filter((machine) => members.includes(machine.name))) {
                    console.error(`k0sctl left the etcd member ${name} behind`);
                    await runOn(c4, `k0s etcd leave --peer-address ${address}`);
                }
            }
        },
    };
}

function measure(
    { bootstrap, replace }: ReplacementSteps,
    cluster: BenchCluster,
    { k0s }: Release,
): Promise<ReplacementResult> {
    return onBlankMachines(cluster, async () => {
        await bootstrap();
        await waitUntilAllReady({ ...cluster, layout: BEFORE }, k0s);
        await waitForStableNodes(c1);
        const writer = await ApiWriter.start(c1, () => BOTH.controllers);
        const seconds = await secondsOf(async () => {
            await replace();
            await waitUntilAllReady({ ...cluster, layout: AFTER }, k0s);
        }).finally(() => writer.stop());
        assert.deepEqual(
            await memberNames(),
            AFTER.controllers.map(({ name }) => name),
        );
        console.error(`replacement: ${JSON.stringify({ seconds, ...writer.stats })}`);
        return { seconds, longestGap: writer.stats.longestGap };
    });
}

async function memberNames(): Promise<string[]> {
    return (await listEtcdMembers(c4)).map(({ name }) => name).sort();
}
