import { execFile } from "node:child_process";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import type { RawObject } from "../../../provider/model/raw-object";
import { joinByHand } from "../lab/by-hand";
import {
    bootMachine,
    CONTROLLER_FLAGS,
    destroyLab,
    destroyMachine,
    labKey,
    type Machine,
    machineAt,
    makeImage,
    on,
    placeImage,
    startFirstController,
    WORKER_FLAGS,
} from "../lab/machines";
import { Other } from "./process";
import type { Made, Provider, Wanted } from "./provider";
import { stageTable } from "./stages";
import { type Figure, median, ratio } from "./table";

const run = promisify(execFile);

/** Names of their own: another lab may run beside this one. */
const [c1, c2] = [machineAt("bench-c1", 31), machineAt("bench-c2", 32)];
const w1 = machineAt("bench-w1", 41);

/** How many times faster than k0sctl's dry run: in a process that has looked before, and in a new one, with all but the SDK. */
const WARM_GOAL = 4;
const NEW_GOAL = 2;
/** Of what k0s itself and copying it take. */
const JOIN_GOAL = 1.15;
/** Fraction of the same manual join, on hosts without pods to drain. */
const LEAVE_GOAL = 0.5;
const ROUNDS = 8;

/**
 * Two controllers and a worker on machines of test/world/lab. In each run, a third controller joins manually and then through the
 * provider. `k0s`, `k0sctl`: paths of the programs.
 */
export async function realHosts(k0s: string, k0sctl: string | undefined, runs: number): Promise<Figure[]> {
    await destroyLab();
    const folder = await mkdtemp(join(tmpdir(), "mke-bench-"));
    try {
        const image = join(folder, "image.tar");
        await makeImage(image);
        const boot = async (machine: Machine): Promise<Machine> => {
            await bootMachine(machine);
            await placeImage(machine, image);
            return machine;
        };
        for (const machine of [c1, c2, w1]) await boot(machine);
        await startFirstController(c1);
        const privateKey = await labKey();
        const create = (machine: Machine): Promise<{ readonly made: Made; readonly seconds: number }> =>
            inNewRun(async (provider) => {
                await provider.ask("recordLog");
                const { made, cost } = await provider.ask("create", [wanted(machine, privateKey)]);
                console.log(`Seconds in each stage:\n${stageTable(await provider.ask("recordedLog"))}\n`);
                return { made: made[0] as Made, seconds: cost.seconds };
            });
        const nodes: Made[] = [];
        for (const machine of [c1, c2, w1]) nodes.push((await create(machine)).made);
        const [byHand, joining, leaving, reading]: [number[], number[], number[], Figure[]] = [[], [], [], []];
        for (let index = 0; index < runs; index += 1) {
            // New names each time: k0s takes up to a minute for the leave of a controller whose name left shortly before.
            const other = await boot(machineAt(`bench-m${index}`, 50 + index));
            byHand.push(await timeByHand(other, k0s));
            await destroyMachine(other);
            const third = await boot(machineAt(`bench-p${index}`, 150 + index));
            const { made, seconds } = await create(third);
            joining.push(seconds);
            const all = [...nodes, made];
            if (index === runs - 1)
                reading.push(...(await inNewRun((warm) => readAll(warm, all, [c1, c2, third, w1], k0sctl))));
            leaving.push((await inNewRun((provider) => provider.ask("remove", made))).seconds);
            await destroyMachine(third);
        }
        console.error(JSON.stringify({ byHand, joining, leaving }));
        const manual = { baseline: median(byHand), baselineName: "copying k0s and joining manually", unit: "s" };
        return [
            ...reading,
            ratio("a controller joins (real)", { ...manual, own: median(joining), goal: JOIN_GOAL }),
            ratio("a controller leaves (real)", { ...manual, own: median(leaving), goal: LEAVE_GOAL }),
        ];
    } finally {
        await destroyLab();
        await rm(folder, { recursive: true });
    }
}

/** Each `pulumi up` has its own process. A shared one would remember the controllers of earlier runs, and wait for their machines. */
function inNewRun<T>(action: (provider: Other<Provider>) => Promise<T>): Promise<T> {
    return Other.using("provider.js", action);
}

function wanted({ name, address: host }: Machine, privateKey: string): Wanted {
    const connection = { user: "root", privateKey };
    const isWorker = name === w1.name;
    const program: RawObject = {
        ...{ host, connection, owner: `organization/bench/real/${name}` },
        cluster: { controllers: [c1, c2].map(({ address }) => ({ host: address, connection })) },
        preflight: { cgroupV2: false, minDiskMiB: false },
        installFlags: isWorker ? WORKER_FLAGS : CONTROLLER_FLAGS,
        // Workers reach the API through the controller that made their token: there is no balancer here.
        ...(!isWorker && { allowStrandedWorkers: true }),
    };
    return { kind: isWorker ? "worker" : "controller", program };
}

/** Seconds from a blank machine to a Node that is Ready, without anything of ours. */
async function timeByHand(machine: Machine, k0s: string): Promise<number> {
    const began = performance.now();
    await joinByHand(machine, c1, { k0s });
    const seconds = (performance.now() - began) / 1000;
    await on(machine, "k0s etcd leave && k0s stop");
    await on(
        c1,
        `k0s kubectl delete --ignore-not-found node/${machine.name} etcdmember/${machine.name} controlnode/${machine.name}`,
    );
    return seconds;
}

async function readAll(
    warm: Other<Provider>,
    nodes: readonly Made[],
    machines: readonly Machine[],
    k0sctl: string | undefined,
): Promise<Figure[]> {
    const [own, started, sdk, dry]: [number[], number[], number[], number[]] = [[], [], [], []];
    for (let round = 0; round < ROUNDS; round += 1) {
        own.push((await warm.ask("read", nodes)).seconds);
        const began = performance.now();
        const fresh = new Other<Provider>("provider.js");
        await fresh.ask("read", nodes);
        const seconds = (performance.now() - began) / 1000;
        const ofSdk = await fresh.ask("sdkSeconds");
        started.push(seconds - ofSdk);
        sdk.push(ofSdk);
        fresh.end();
        if (k0sctl !== undefined) dry.push(await dryRun(k0sctl, machines));
    }
    // Without k0sctl there is nothing to hold it against.
    const reference = k0sctl === undefined ? undefined : Math.min(...dry);
    const figure = (what: string, seconds: number, goal: number): Figure => ({
        what,
        measured: `${seconds.toFixed(2)} s${reference === undefined ? "" : ` = ${(reference / seconds).toFixed(1)}× faster`}`,
        reference:
            reference === undefined ? "K0SCTL_BINARY is not set" : `k0sctl apply --dry-run: ${reference.toFixed(2)} s`,
        goal: reference === undefined ? "not checked" : `≥ ${goal}× faster`,
        met: reference === undefined || reference / seconds >= goal,
    });
    return [
        figure("read 4 real hosts", Math.min(...own), WARM_GOAL),
        figure(
            `read 4 real hosts, in a new process, beyond the SDK (${Math.min(...sdk).toFixed(2)} s)`,
            Math.min(...started),
            NEW_GOAL,
        ),
    ];
}

async function dryRun(k0sctl: string, machines: readonly Machine[]): Promise<number> {
    const folder = await mkdtemp(join(tmpdir(), "mke-bench-"));
    try {
        const keyPath = join(folder, "key");
        await writeFile(keyPath, await labKey(), { mode: 0o600 });
        const version = (await on(c1, "k0s version")).trim();
        const hosts = machines.map(({ name, address }) => ({
            role: name === w1.name ? "worker" : "controller+worker",
            ssh: { address, user: "root", port: 22, keyPath },
        }));
        const spec = { hosts, k0s: { version } };
        const config = join(folder, "k0sctl.yaml");
        await writeFile(config, JSON.stringify({ apiVersion: "k0sctl.k0sproject.io/v1beta1", kind: "Cluster", spec }));
        const env = { ...process.env, DISABLE_TELEMETRY: "true", SSH_KNOWN_HOSTS: join(folder, "known_hosts") };
        const began = performance.now();
        await run(k0sctl, ["apply", "--dry-run", "--config", config], { env, maxBuffer: 64 << 20 });
        return (performance.now() - began) / 1000;
    } finally {
        await rm(folder, { recursive: true });
    }
}
