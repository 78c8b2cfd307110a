/** A process with the provider and a simulated cluster, on virtual time: a real rollout of 300 workers takes hours. */
import assert from "node:assert/strict";
import type { MkeWorkerPoolArgs } from "pulumi-mke";
import { addSystemPods } from "../../scenes/rollout/harm";
import { type Simulation, startSimulation } from "../sim";
import { registerProgram } from "../engine/scene-program";
import { Stack } from "../engine/stack";
import { hurryTime } from "../engine/virtual-time";
import { isRestart } from "../support/upgrade";
import { keepNodesPadded, padNode } from "./node-size";
import { serve } from "./process";
import { providerCpu } from "./provider-cpu";

const CONTROLLERS = ["c1", "c2", "c3"];
const PODS_PER_NODE = 30;
/** Each group of this many workers has its own Deployments, so that workloads have the same size in every cluster. */
const REPLICAS = 5;
const CONFIG = { spec: { network: { nodeLocalLoadBalancing: { enabled: true } } } };

const CHANGES = {
    restart: { restartTriggers: [1] },
    reboot: { maintenance: { id: "bench", reboot: "always" } },
} as const;

export type Change = keyof typeof CHANGES;
export type Rolling = typeof rolling;

/** Per node. The bytes are the bodies of requests and responses, uncompressed. */
export type RolloutCost = Readonly<Record<"requests" | "kibibytes" | "cpuMilliseconds", number>>;

let sim: Simulation;
let stack: Stack;
let workers: string[];

const rolling = {
    /** Creates the cluster, and a stack that has adopted it. */
    async start(count: number): Promise<void> {
        sim = await startSimulation({ speed: 1, wobble: false });
        workers = Array.from({ length: count }, (_, at) => `w${at + 1}`);
        for (const [at, name] of [...CONTROLLERS, ...workers].entries()) {
            sim.host(name, { address: `10.92.${at >> 7}.${(at & 127) + 1}` });
            if (at === 0) sim.bootstrapController(name, CONFIG);
            else if (CONTROLLERS.includes(name)) sim.addSettled(name, "controller+worker", CONFIG);
            else sim.addSettled(name, "worker");
            padNode(sim, name);
        }
        keepNodesPadded(sim);
        addSystemPods(sim);
        stack = new Stack("bench", await sim.anotherBastion(), []);
        await (
            await prepareUp({})
        )();
        for (let at = 0; at < count; at += REPLICAS) deploy(`group-${at}`, workers.slice(at, at + REPLICAS));
    },

    async roll(change: Change): Promise<RolloutCost> {
        const up = await prepareUp(CHANGES[change]);
        const before = interruptions(change);
        let [requests, bytes] = [0, 0];
        sim.api.onResponse = (request, body) => {
            requests += 1;
            bytes += request.body.length + body.length;
        };
        const cpu = await providerCpu(up);
        const { length } = workers;
        assert.equal(interruptions(change) - before, length, `every worker must ${change} once`);
        sim.assertInvariants();
        return { requests: requests / length, kibibytes: bytes / 1024 / length, cpuMilliseconds: cpu / length };
    },
};

function deploy(group: string, on: readonly string[]): void {
    const { apps } = sim.cluster;
    for (const name of on) apps.label(name, { group });
    for (let at = 0; at < PODS_PER_NODE; at += 1)
        apps.add({ name: `${group}-app-${at}`, namespace: group, on, nodeSelector: { group } });
}

function interruptions(change: Change): number {
    return change === "restart"
        ? sim.events.filter(isRestart).length
        : sim.hosts.reduce((sum, { boots }) => sum + boots, 0);
}

/** Runs the program, which is not the provider's work, and returns its `pulumi up`. */
async function prepareUp(pool: Partial<MkeWorkerPoolArgs>): Promise<() => Promise<void>> {
    const hosts = { cp: CONTROLLERS.join(" "), pools: { pool: workers.join(" ") } };
    const { program, dependencies } = await registerProgram(sim, stack, { ...hosts, args: { pool } });
    return async () => {
        for (const { error } of await stack.up(program, { dependencies })) if (error) throw error;
    };
}

hurryTime();
serve(rolling);
