import { execFile } from "node:child_process";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import type { Bag } from "../../../provider/model/bag";
import { joinByHand } from "../lab/by-hand";
import {
    bootMachine,
    CONTROLLER_FLAGS,
    destroyLab,
    destroyMachine,
    labKey,
    type Machine,
    machineAt,
    on,
    startFirstController,
    WORKER_FLAGS,
} from "../lab/machines";
import { Other } from "./process";
import type { Made, Provider, Wanted } from "./provider";
import { type Figure, ratio } from "./table";

const run = promisify(execFile);

/** Names of their own: another lab may run beside this one. */
const [c1, c2, c3] = [machineAt("bench-c1", 31), machineAt("bench-c2", 32), machineAt("bench-c3", 33)];
const w1 = machineAt("bench-w1", 41);
/** Joins and leaves by hand. k0s takes up to a minute for the leave of a controller whose name left shortly before. */
const once = machineAt("bench-once", 34);

/** How many times faster than k0sctl's dry run: in a process that has looked before, and in a new one, with all but the SDK. */
const WARM_GOAL = 4;
const NEW_GOAL = 2;
/** Of what k0s itself and copying it take. */
const JOIN_GOAL = 1.15;
/** Fraction of the same manual join, on hosts without pods to drain. */
const LEAVE_GOAL = 0.5;
const ROUNDS = 8;

/** Three controllers and a worker on machines of test/world/lab. `k0s`, `k0sctl`: paths of the programs. */
export async function realHosts(k0s: string, k0sctl: string | undefined): Promise<Figure[]> {
    await destroyLab();
    try {
        for (const machine of [c1, c2, c3, w1, once]) await bootMachine(machine);
        await startFirstController(c1);
        const byHand = await timeByHand(once, k0s);
        await destroyMachine(once);
        const privateKey = await labKey();
        const provider = new Other<Provider>("provider.js");
        const create = async (machine: Machine): Promise<{ readonly made: Made; readonly seconds: number }> => {
            const { made, cost } = await provider.ask("create", [wanted(machine, privateKey)]);
            return { made: made[0] as Made, seconds: cost.seconds };
        };
        const [first, second, worker] = [await create(c1), await create(c2), await create(w1)];
        const third = await create(c3);
        const nodes = [first, second, third, worker].map(({ made }) => made);
        const reading = await readAll(provider, nodes, k0sctl, privateKey);
        const { seconds: leaving } = await provider.ask("remove", third.made);
        provider.end();
        const manual = { baseline: byHand, baselineName: "copying k0s and joining manually", unit: "s" };
        return [
            ...reading,
            ratio("a controller joins (real)", { ...manual, own: third.seconds, goal: JOIN_GOAL }),
            ratio("a controller leaves (real)", { ...manual, own: leaving, goal: LEAVE_GOAL }),
        ];
    } finally {
        await destroyLab();
    }
}

function wanted({ name, address: host }: Machine, privateKey: string): Wanted {
    const connection = { user: "root", privateKey };
    const isWorker = name === w1.name;
    const program: Bag = {
        ...{ host, connection, owner: `organization/bench/real/${name}` },
        cluster: { controllers: [c1, c2, c3].map(({ address }) => ({ host: address, connection })) },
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
    k0sctl: string | undefined,
    privateKey: string,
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
        if (k0sctl !== undefined) dry.push(await dryRun(k0sctl, privateKey));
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

async function dryRun(k0sctl: string, privateKey: string): Promise<number> {
    const folder = await mkdtemp(join(tmpdir(), "mke-bench-"));
    try {
        const keyPath = join(folder, "key");
        await writeFile(keyPath, privateKey, { mode: 0o600 });
        const version = (await on(c1, "k0s version")).trim();
        const hosts = [c1, c2, c3, w1].map(({ name, address }) => ({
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
