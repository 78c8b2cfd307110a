/**
 * Compares Pulumi with k0sctl at replacing all three controllers of a lab cluster behind a load balancer. k0sctl creates
 * both clusters, and Pulumi adopts its cluster with plain resources.
 */
import assert from "node:assert/strict";
import type { PulumiFn } from "@pulumi/pulumi/automation";
import { MkeControllerNode, MkeWorkerNode } from "pulumi-mke";
import { LOG_VARIABLE } from "../../../provider/basics/log";
import { waitForStableNodes } from "../lab/checks";
import type { Release } from "../lab/default-cluster";
import { binaryIn, type Layout } from "../lab/from-blank";
import { listEtcdMembers } from "../lab/inspect";
import {
    c1,
    c2,
    c3,
    c4,
    c5,
    c6,
    CONTROLLER_FLAGS,
    labKey,
    type Machine,
    PREFLIGHT,
    runOn,
    w1,
    WORKER_FLAGS,
} from "../lab/machines";
import { ApiWriter } from "../lab/api-writer";
import type { Engine } from "../support/engine";
import { findPulumi } from "../support/find-pulumi";
import { type BenchCluster, minimalCluster, onBlankMachines, withLab } from "./clusters";
import { k0sctlSpec, upAndPrintStages, waitUntilAllReady } from "./installers";
import { blameK0sctl, k0sctlApply, repeatIfK0sctlFails } from "./k0sctl";
import { repeat, secondsOf } from "./measure";
import { withEngine } from "./setup";
import { type Figure, median, notMeasured, ratio, withoutGoal } from "./figures";

const OLD_LAYOUT: Layout = { controllers: [c1, c2, c3], workers: [w1] };
const NEW_LAYOUT: Layout = { ...OLD_LAYOUT, controllers: [c4, c5, c6] };
const COMBINED_LAYOUT: Layout = { ...OLD_LAYOUT, controllers: [...OLD_LAYOUT.controllers, ...NEW_LAYOUT.controllers] };

/** The highest acceptable multiples of k0sctl's times. */
const GOALS = { seconds: 0.5, longestGap: 1 };

interface ReplacementSteps {
    /** Runs after the bootstrap, and is not timed. */
    readonly prepare?: () => Promise<unknown>;
    readonly replace: () => Promise<unknown>;
}

/** Runs `k0sctl apply` for these machines, of which it resets those in `reset`. */
type Apply = (layout: Layout, reset?: readonly Machine[]) => Promise<void>;

export async function benchReplacement(runs: number): Promise<Figure[]> {
    const [k0s, k0sctl, cli] = [binaryIn("K0S_BINARY"), process.env["K0SCTL_BINARY"], findPulumi()];
    if (k0s === undefined || k0sctl === undefined || cli === undefined)
        return notMeasured("replacing three controllers", "K0S_BINARY, K0SCTL_BINARY and the Pulumi CLI");
    // Only the debug log has a line for every stage, which the table of stages needs.
    process.env[LOG_VARIABLE] = "debug";
    const results = await withLab(async (folder) => {
        const cluster = { ...(await minimalCluster(folder, { nodeLocal: false })), layout: COMBINED_LAYOUT };
        const release = await cluster.releaseOf(k0s);
        const apply: Apply = (layout, reset) => k0sctlApply(k0sctl, k0sctlSpec({ ...cluster, layout }, release, reset));
        const measureSteps = (steps: ReplacementSteps) => measure(steps, apply, cluster, release);
        return repeat(runs, async () => ({
            k0sctl: await repeatIfK0sctlFails(() => measureSteps(k0sctlSteps(apply))),
            pulumi: await repeatIfK0sctlFails(() =>
                withEngine(cli, {}, (engine) => measureSteps(pulumiSteps(engine, release))),
            ),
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
    const eachRun = results.map(({ pulumi, k0sctl }) => `${(pulumi.seconds / k0sctl.seconds).toFixed(2)}×`);
    return [
        compare("replacing three controllers", "seconds"),
        withoutGoal("the same, in each run", eachRun.join(", "), "k0sctl apply"),
        compare("longest gap between writes in the replacement", "longestGap"),
    ];
}

function pulumiSteps(engine: Engine, release: Release): ReplacementSteps {
    const up = (layout: Layout) => upAndPrintStages(engine, plainProgram(layout, release), release);
    return { prepare: () => up(OLD_LAYOUT), replace: () => up(NEW_LAYOUT) };
}

/** The controllers are named by position, so Pulumi replaces each with the machine that takes its place. */
function plainProgram({ controllers, workers }: Layout, { k0s }: Release): PulumiFn {
    return async () => {
        const cluster = { controllers: controllers.map(({ address }) => address) };
        const connection = { user: "root", privateKey: await labKey() };
        const shared = { k0s, cluster, connection, preflight: PREFLIGHT };
        for (const [index, { address }] of controllers.entries())
            new MkeControllerNode(`controller-${index + 1}`, {
                ...shared,
                host: address,
                installFlags: CONTROLLER_FLAGS,
            });
        for (const { name, address } of workers)
            new MkeWorkerNode(name, { ...shared, host: address, installFlags: WORKER_FLAGS });
    };
}

/**
 * k0sctl stops a controller before it runs `k0s etcd leave` there, so the etcd member remains. With three dead members
 * of six, etcd would lose its quorum. So k0sctl resets two controllers and then the third, and after each reset the
 * dead members are removed through a new controller.
 */
function k0sctlSteps(apply: Apply): ReplacementSteps {
    return {
        async replace() {
            await apply(COMBINED_LAYOUT);
            for (const reset of [[c1, c2], [c3]]) {
                // k0sctl.yaml lists every old controller that is still in the cluster, and c3 is the last to leave.
                const oldControllers = new Set([...reset, c3]);
                await apply({ ...NEW_LAYOUT, controllers: [...NEW_LAYOUT.controllers, ...oldControllers] }, reset);
                await blameK0sctl(removeLeftMembers(reset));
            }
        },
    };
}

async function removeLeftMembers(reset: readonly Machine[]): Promise<void> {
    const members = await etcdMemberNames();
    for (const { name, address } of reset.filter((machine) => members.includes(machine.name))) {
        console.error(`k0sctl left the etcd member ${name} behind`);
        await runOn(c4, `k0s etcd leave --peer-address ${address}`);
    }
}

/** Returns the seconds that the replacement took, and the longest time between two successful API writes. */
function measure({ prepare, replace }: ReplacementSteps, apply: Apply, cluster: BenchCluster, { k0s }: Release) {
    return onBlankMachines(cluster, async () => {
        await apply(OLD_LAYOUT);
        await waitUntilAllReady({ ...cluster, layout: OLD_LAYOUT }, k0s);
        await waitForStableNodes(c1);
        await prepare?.();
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
