/** Measures a controller's join, its removal and a refresh on lab machines that run real k0s. */
import assert from "node:assert/strict";
import { join } from "node:path";
import type { RawObject } from "../../../provider/model/raw-object";
import { joinManually } from "../lab/manual-join";
import {
    CONTROLLER_FLAGS,
    destroyMachine,
    labKey,
    type Machine,
    machineAt,
    buildImage,
    runOn,
    startFirstController,
    WORKER_FLAGS,
} from "../lab/machines";
import { bootWithImage, withLab } from "./clusters";
import { k0sctlApply, k0sctlHost } from "./k0sctl";
import { secondsOf, startStopwatch } from "./measure";
import { BenchProcess } from "./bench-process";
import type { DeclaredNode, ProviderMethods, StoredNode } from "./provider-process";
import { stageTable } from "./stage-table";
import { type Figure, median, notMeasured, ratio, withoutBaseline } from "./figures";

/** The names differ from those in the lab's tests, because another lab may run at the same time. */
const [c1, c2, w1] = [machineAt("bench-c1", 31), machineAt("bench-c2", 32), machineAt("bench-w1", 41)];

/**
 * How many times faster than k0sctl's dry run a refresh must be, in a provider process that is reused and in a new one.
 * The time to load Pulumi's SDK is subtracted for the new process.
 */
const REFRESH_GOALS = { warmProcess: 4, newProcess: 2 };
/** Multiples of the time to copy k0s and join a controller manually. The removed controller has no pods to drain. */
const GOALS = { join: 1.15, removal: 0.5 };
/** The fastest of this many refreshes counts. */
const REFRESH_ROUNDS = 8;

/** Starts two controllers and a worker. In each run, a third controller joins manually and then through the provider. */
export async function benchRealHosts(runs: number): Promise<Figure[]> {
    const k0s = process.env["K0S_BINARY"];
    if (k0s === undefined) return notMeasured("real hosts", "K0S_BINARY");
    return withLab(async (folder) => {
        const image = join(folder, "image.tar");
        await buildImage(image);
        for (const machine of [c1, c2, w1]) await bootWithImage(machine, image);
        await startFirstController(c1);
        const nodes: StoredNode[] = [];
        for (const machine of [c1, c2, w1]) nodes.push((await createNode(machine)).node);
        const [manualJoins, joins, removals]: [number[], number[], number[]] = [[], [], []];
        let refreshFigures: Figure[] = [];
        for (let run = 0; run < runs; run += 1) {
            // Each run uses new names: k0s takes up to a minute to remove a controller whose name was recently removed.
            const [manual, managed] = [machineAt(`bench-m${run}`, 50 + run), machineAt(`bench-p${run}`, 150 + run)];
            await bootWithImage(manual, image);
            manualJoins.push(await timeManualJoin(manual, k0s));
            await destroyMachine(manual);
            await bootWithImage(managed, image);
            const { node, seconds } = await createNode(managed);
            joins.push(seconds);
            if (run === runs - 1) refreshFigures = await measureRefresh([...nodes, node], [c1, c2, managed, w1]);
            removals.push((await withProvider((provider) => provider.call("delete", node))).seconds);
            await destroyMachine(managed);
        }
        console.error(JSON.stringify({ manualJoins, joins, removals }));
        const baseline = { baseline: median(manualJoins), baselineName: "copying k0s and joining manually", unit: "s" };
        return [
            ...refreshFigures,
            ratio("a controller joins on real k0s", { ...baseline, measured: median(joins), goal: GOALS.join }),
            ratio("a controller leaves on real k0s", { ...baseline, measured: median(removals), goal: GOALS.removal }),
        ];
    });
}

/**
 * Starts a new provider process, as each `pulumi up` does. A shared process would remember the controllers of earlier
 * runs, and wait for their destroyed machines.
 */
function withProvider<T>(action: (provider: BenchProcess<ProviderMethods>) => Promise<T>): Promise<T> {
    return BenchProcess.using("provider-process.js", action);
}

/** Joins or adopts the machine, and prints the duration of each stage. */
function createNode(machine: Machine): Promise<{ readonly node: StoredNode; readonly seconds: number }> {
    return withProvider(async (provider) => {
        await provider.call("recordLog");
        const { created, cost } = await provider.call("create", [declareNode(machine, await labKey())]);
        console.log(`Seconds in each stage:\n${stageTable(await provider.call("recordedLog"))}\n`);
        return { node: created[0] ?? assert.fail("no node was created"), seconds: cost.seconds };
    });
}

function declareNode({ name, address: host }: Machine, privateKey: string): DeclaredNode {
    const connection = { user: "root", privateKey };
    const isWorker = name === w1.name;
    const args: RawObject = {
        host,
        connection,
        owner: `organization/bench/real/${name}`,
        cluster: { controllers: [c1, c2].map(({ address }) => ({ host: address, connection })) },
        preflight: { cgroupV2: false, minDiskMiB: false },
        installFlags: isWorker ? WORKER_FLAGS : CONTROLLER_FLAGS,
        // Without a load balancer, the worker depends on the controller that issued its join token. By default, the
        // provider refuses to remove such a controller.
        ...(!isWorker && { allowStrandedWorkers: true }),
    };
    return { kind: isWorker ? "worker" : "controller", args };
}

/** Returns the seconds from a blank machine to a Ready Node with k0s's commands alone. Then removes the controller. */
async function timeManualJoin(machine: Machine, k0s: string): Promise<number> {
    const seconds = await secondsOf(() => joinManually(machine, c1, { k0s }));
    await runOn(machine, "k0s etcd leave && k0s stop");
    const objects = ["node", "etcdmember", "controlnode"].map((kind) => `${kind}/${machine.name}`);
    await runOn(c1, `k0s kubectl delete --ignore-not-found ${objects.join(" ")}`);
    return seconds;
}

/** Compares a refresh in a warm and in a new provider process with `k0sctl apply --dry-run`. */
async function measureRefresh(nodes: readonly StoredNode[], machines: readonly Machine[]): Promise<Figure[]> {
    const k0sctl = process.env["K0SCTL_BINARY"];
    const version = (await runOn(c1, "k0s version")).trim();
    const spec = { hosts: machines.map((machine) => k0sctlHost(machine, machine === w1)), k0s: { version } };
    const [warmReads, coldReads, sdkLoads, dryRuns]: [number[], number[], number[], number[]] = [[], [], [], []];
    await withProvider(async (warmProvider) => {
        for (let round = 0; round < REFRESH_ROUNDS; round += 1) {
            warmReads.push((await warmProvider.call("read", nodes)).seconds);
            const readStopwatch = startStopwatch();
            await withProvider(async (newProvider) => {
                await newProvider.call("read", nodes);
                const { seconds } = readStopwatch();
                const sdkLoad = await newProvider.call("sdkLoadSeconds");
                coldReads.push(seconds - sdkLoad);
                sdkLoads.push(sdkLoad);
            });
            if (k0sctl !== undefined) dryRuns.push(await secondsOf(() => k0sctlApply(k0sctl, spec, "--dry-run")));
        }
    });
    const speedup = (what: string, reads: readonly number[], goal: number): Figure => {
        const [seconds, dryRun] = [Math.min(...reads), Math.min(...dryRuns)];
        const measured = `${seconds.toFixed(2)} s`;
        if (k0sctl === undefined) return withoutBaseline(what, measured, "K0SCTL_BINARY is not set");
        return {
            name: what,
            measured: `${measured} = ${(dryRun / seconds).toFixed(1)}× faster`,
            reference: `k0sctl apply --dry-run: ${dryRun.toFixed(2)} s`,
            goal: `≥ ${goal}× faster`,
            met: dryRun / seconds >= goal,
        };
    };
    const sdkLoad = `${Math.min(...sdkLoads).toFixed(2)} s`;
    return [
        speedup("read 4 real hosts", warmReads, REFRESH_GOALS.warmProcess),
        speedup(
            `read 4 real hosts, in a new process, beyond the SDK (${sdkLoad})`,
            coldReads,
            REFRESH_GOALS.newProcess,
        ),
    ];
}
