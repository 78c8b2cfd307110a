/** Compares Pulumi with k0sctl at replacing all three controllers of a lab cluster behind a load balancer. */
import assert from "node:assert/strict";
import { LOG_VARIABLE } from "../../../provider/basics/log";
import { waitForStableNodes } from "../lab/checks";
import { type Release, V1 } from "../lab/default-cluster";
import { binaryIn, clusterProgram, type Layout } from "../lab/from-blank";
import { listEtcdMembers } from "../lab/inspect";
import { c1, c2, c3, c4, c5, c6, type Machine, runOn, w1 } from "../lab/machines";
import { ApiWriter } from "../lab/api-writer";
import type { Engine } from "../support/engine";
import { findPulumi } from "../support/find-pulumi";
import { type BenchCluster, minimalCluster, onBlankMachines, withLab } from "./clusters";
import { k0sctlSpec, upAndPrintStages, waitUntilAllReady } from "./installers";
import { k0sctlApply } from "./k0sctl";
import { repeat, secondsOf } from "./measure";
import { withEngine } from "./setup";
import { type Figure, median, notMeasured, ratio } from "./figures";

/** The resources are keyed by position, so Pulumi replaces each controller with the machine that takes its place. */
const OLD_LAYOUT: Layout = { controllers: [c1, c2, c3], workers: [w1], isKeyedByPosition: true };
const NEW_LAYOUT: Layout = { ...OLD_LAYOUT, controllers: [c4, c5, c6] };
const COMBINED_LAYOUT: Layout = { ...OLD_LAYOUT, controllers: [...OLD_LAYOUT.controllers, ...NEW_LAYOUT.controllers] };

/** The highest acceptable multiples of k0sctl's times. */
const GOALS = { seconds: 0.7, longestGap: 1 };

interface ReplacementSteps {
    readonly bootstrap: () => Promise<unknown>;
    readonly replace: () => Promise<unknown>;
}

export async function benchReplacement(runs: number): Promise<Figure[]> {
    const [k0s, k0sctl, cli] = [binaryIn("K0S_BINARY"), process.env["K0SCTL_BINARY"], findPulumi()];
    if (k0s === undefined || k0sctl === undefined || cli === undefined)
        return notMeasured("replacing three controllers", "K0S_BINARY, K0SCTL_BINARY and the Pulumi CLI");
    // Only the debug log has a line for every stage, which the table of stages needs.
    process.env[LOG_VARIABLE] = "debug";
    const results = await withLab(async (folder) => {
        const cluster = { ...(await minimalCluster(folder, { nodeLocal: false })), layout: COMBINED_LAYOUT };
        const release = await cluster.releaseOf(k0s);
        return repeat(runs, async () => ({
            k0sctl: await measure(k0sctlSteps(k0sctl, cluster, release), cluster, release),
            pulumi: await withEngine(cli, {}, (engine) => measure(pulumiSteps(engine, release), cluster, release)),
        }));
    });
    const pulumiRuns = results.map((run) => run.pulumi);
    const k0sctlRuns = results.map((run) => run.k0sctl);
    const compare = (name: string, field: keyof typeof GOALS) =>
        ratio(name, median(pulumiRuns, field), median(k0sctlRuns, field), {
            maxRatio: GOALS[field],
            baselineName: "k0sctl apply",
            unit: "s",
        });
    return [
        compare("replacing three controllers", "seconds"),
        compare("longest gap between writes in the replacement", "longestGap"),
    ];
}

function pulumiSteps(engine: Engine, release: Release): ReplacementSteps {
    const up = (layout: Layout) => upAndPrintStages(engine, clusterProgram(layout, release.k0s, V1), release);
    return { bootstrap: () => up(OLD_LAYOUT), replace: () => up(NEW_LAYOUT) };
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
        bootstrap: () => apply(OLD_LAYOUT),
        async replace() {
            await apply(COMBINED_LAYOUT);
            for (const reset of [[c1, c2], [c3]]) {
                // k0sctl.yaml lists every old controller that is still in the cluster, and c3 is the last to leave.
                const oldControllers = new Set([...reset, c3]);
                await apply({ ...NEW_LAYOUT, controllers: [...NEW_LAYOUT.controllers, ...oldControllers] }, reset);
                const members = await etcdMemberNames();
                for (const { name, address } of reset.filter((machine) => members.includes(machine.name))) {
                    console.error(`k0sctl left the etcd member ${name} behind`);
                    await runOn(c4, `k0s etcd leave --peer-address ${address}`);
                }
            }
        },
    };
}

/** Returns the seconds that the replacement took, and the longest time between two successful API writes. */
function measure({ bootstrap, replace }: ReplacementSteps, cluster: BenchCluster, { k0s }: Release) {
    return onBlankMachines(cluster, async () => {
        await bootstrap();
        await waitUntilAllReady({ ...cluster, layout: OLD_LAYOUT }, k0s);
        await waitForStableNodes(c1);
        const writer = await ApiWriter.start(c1, () => COMBINED_LAYOUT.controllers);
        const seconds = await secondsOf(async () => {
            await replace();
            await waitUntilAllReady({ ...cluster, layout: NEW_LAYOUT }, k0s);
        }).finally(() => writer.stop());
        const newNames = NEW_LAYOUT.controllers.map(({ name }) => name);
        assert.deepEqual(await etcdMemberNames(), newNames);
        console.error(`replacement: ${JSON.stringify({ seconds, ...writer.stats })}`);
        return { seconds, longestGap: writer.stats.longestGap };
    });
}

async function etcdMemberNames(): Promise<string[]> {
    return (await listEtcdMembers(c4)).map(({ name }) => name).sort();
}
