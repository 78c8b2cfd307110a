/** Measures a controller's join, its removal and a refresh on lab machines that run real k0s. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { binaryIn } from "../lab/from-blank";
import {
    buildImage,
    CONTROLLER_FLAGS,
    destroyMachine,
    labKey,
    type Machine,
    machineAt,
    runOn,
    startFirstController,
    WORKER_FLAGS,
} from "../lab/machines";
import { joinManually } from "../lab/manual-join";
import { withProcess } from "./bench-process";
import { bootWithImage, withLab } from "./clusters";
import { type Figure, median, minimum, notMeasured, ratio, withoutGoal } from "./figures";
import { k0sctlApply, k0sctlHost } from "./k0sctl";
import { repeat, secondsOf, startStopwatch } from "./measure";
import type { DeclaredNode, StoredNode } from "./provider-process";
import { stageTable } from "./stage-table";

/** The names differ from those in the lab's tests, because another lab may run at the same time. */
const [c1, c2, w1] = [machineAt("bench-c1", 31), machineAt("bench-c2", 32), machineAt("bench-w1", 41)];

const JOIN_GOAL = { maxRatio: 1.15, baselineName: "copying k0s and joining manually", unit: "s" };
/** The removed controller has no pods to drain. */
const REMOVAL_GOAL = { ...JOIN_GOAL, maxRatio: 0.5 };
/**
 * How many times faster than k0sctl's dry run a refresh must be, in a reused provider process and in a new process.
 * The time to load Pulumi's SDK is subtracted for the new process.
 */
const MIN_SPEEDUP = { warmProcess: 4, newProcess: 2 };
/** The fastest of this many refreshes counts. */
const REFRESH_ROUNDS = 8;

/**
 * Starts two controllers and a worker. In each run, a third controller joins manually and then through the provider.
 * Each join and removal has a new provider process, as each `pulumi up` does. A shared process would remember the
 * controllers of earlier runs, and wait for their destroyed machines.
 */
export async function benchRealHosts(runs: number): Promise<Figure[]> {
    const k0s = binaryIn("K0S_BINARY")?.localPath;
    if (k0s === undefined) return notMeasured("real hosts", "K0S_BINARY");
    return withLab(async (folder) => {
        const image = join(folder, "image.tar");
        await buildImage(image);
        for (const machine of [c1, c2, w1]) await bootWithImage(machine, image);
        await startFirstController(c1);
        const nodes: StoredNode[] = [];
        for (const machine of [c1, c2, w1]) nodes.push((await createNode(machine)).node);

        let refreshFigures: Figure[] = [];
        const timings = await repeat(runs, async (run) => {
            // Each run uses new names: k0s takes up to a minute to remove a controller whose name was recently removed.
            const [manual, managed] = [machineAt(`bench-m${run}`, 50 + run), machineAt(`bench-p${run}`, 150 + run)];
            await bootWithImage(manual, image);
            const manualJoin = await timeManualJoin(manual, k0s);
            await destroyMachine(manual);

            await bootWithImage(managed, image);
            const { node, seconds } = await createNode(managed);
            if (run === runs - 1) refreshFigures = await measureRefresh([...nodes, node], [c1, c2, managed, w1]);
            const removal = await withProcess("provider-process", (call) => call("delete", node));
            await destroyMachine(managed);
            return { manualJoin, join: seconds, removal: removal.seconds };
        });
        console.error(JSON.stringify(timings));
        const baseline = median(timings, "manualJoin");
        return [
            ...refreshFigures,
            ratio("a controller joins on real k0s", median(timings, "join"), baseline, JOIN_GOAL),
            ratio("a controller leaves on real k0s", median(timings, "removal"), baseline, REMOVAL_GOAL),
        ];
    });
}

/** Joins or adopts the machine, and prints the duration of each stage. */
function createNode(machine: Machine) {
    return withProcess("provider-process", async (call) => {
        await call("recordLog");
        const { created, cost } = await call("create", [declaredNode(machine, await labKey())]);
        console.log(`Seconds in each stage:\n${stageTable(await call("recordedLog"))}\n`);
        return { node: created[0] ?? assert.fail(`no node was created on ${machine.name}`), seconds: cost.seconds };
    });
}

function declaredNode({ name, address: host }: Machine, privateKey: string): DeclaredNode {
    const connection = { user: "root", privateKey };
    const args = {
        host,
        connection,
        owner: `organization/bench/real/${name}`,
        cluster: { controllers: [c1, c2].map(({ address }) => ({ host: address, connection })) },
        preflight: { cgroupV2: false, minDiskMiB: false },
    };
    if (name === w1.name) return { kind: "worker", args: { ...args, installFlags: WORKER_FLAGS } };
    // Without a load balancer, the worker depends on the controller that issued its join token. By default, the
    // provider refuses to remove such a controller.
    return { kind: "controller", args: { ...args, installFlags: CONTROLLER_FLAGS, allowStrandedWorkers: true } };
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
    const hosts = machines.map((machine) => k0sctlHost(machine, { isWorker: machine === w1 }));
    const spec = { hosts, k0s: { version } };
    const rounds = await withProcess("provider-process", (callWarmProvider) =>
        repeat(REFRESH_ROUNDS, async () => {
            const warmProcess = (await callWarmProvider("read", nodes)).seconds;
            const { newProcess, sdkLoad } = await timeRefreshInNewProcess(nodes);
            const dryRun = k0sctl === undefined ? NaN : await secondsOf(() => k0sctlApply(k0sctl, spec, "--dry-run"));
            return { warmProcess, newProcess, sdkLoad, dryRun };
        }),
    );
    const speedupFigure = (name: string, field: keyof typeof MIN_SPEEDUP): Figure => {
        const [seconds, dryRun] = [minimum(rounds, field), minimum(rounds, "dryRun")];
        if (k0sctl === undefined) return withoutGoal(name, `${seconds.toFixed(2)} s`, "K0SCTL_BINARY is not set");
        return {
            name,
            measured: `${seconds.toFixed(2)} s = ${(dryRun / seconds).toFixed(1)}× faster`,
            baseline: `k0sctl apply --dry-run: ${dryRun.toFixed(2)} s`,
            goal: `≥ ${MIN_SPEEDUP[field]}× faster`,
            isMet: dryRun / seconds >= MIN_SPEEDUP[field],
        };
    };
    const sdkLoadSeconds = minimum(rounds, "sdkLoad").toFixed(2);
    return [
        speedupFigure("read 4 real hosts", "warmProcess"),
        speedupFigure(`read 4 real hosts, in a new process, beyond the SDK (${sdkLoadSeconds} s)`, "newProcess"),
    ];
}

/** Splits the seconds from the start of a process to the end of its refresh into loading Pulumi's SDK and the rest. */
function timeRefreshInNewProcess(nodes: readonly StoredNode[]) {
    const readStopwatch = startStopwatch();
    return withProcess("provider-process", async (call) => {
        await call("read", nodes);
        const { seconds } = readStopwatch();
        const sdkLoad = await call("sdkLoadSeconds");
        return { sdkLoad, newProcess: seconds - sdkLoad };
    });
}
