/**
 * The child process of the rollout benchmark. It uses virtual time, because a real rollout of 300 workers takes hours.
 */
import assert from "node:assert/strict";
import type { MkeWorkerPoolArgs } from "pulumi-mke";
import { addSystemPods } from "../../scenes/rollout/harm";
import { RESOURCES, type Simulation, startSimulation } from "../sim";
import { registerProgram } from "../engine/scene-program";
import { Stack } from "../engine/stack";
import { useVirtualTime } from "../engine/virtual-time";
import { isRestart } from "../support/upgrade";
import { keepNodesPadded, padNode, sendStatusReports } from "./node-size";
import { serve } from "./bench-process";
import { providerCpu } from "./provider-cpu";

const CONTROLLERS = ["c1", "c2", "c3"];
const PODS_PER_NODE = 30;
/** Each group of this many workers has its own Deployments, so that workloads have the same size in every cluster. */
const REPLICAS = 5;
/** Pulumi's default `--parallel` on a machine with 16 cores. */
const PARALLEL = 64;
const CONFIG = { spec: { network: { nodeLocalLoadBalancing: { enabled: true } } } };

/** The worker pool's inputs for each kind of rollout. For `replace`, the pool also gets new hosts. */
const CHANGES = {
    restart: { restartTriggers: [1] },
    reboot: { maintenance: { id: "bench", reboot: "always" } },
    replace: { drain: { deleteLocalData: "recreate" } },
} as const;

export type Change = keyof typeof CHANGES;
export type Rolling = typeof rolling;

/** The cost per node. The size counts the uncompressed bodies of requests and responses. */
export type RolloutCost = Readonly<Record<"requests" | "kibibytes" | "cpuMilliseconds", number>>;

let sim: Simulation;
let stack: Stack;
let workers: string[];
/** The blank machines that replace the workers. */
let successors: string[];

const rolling = {
    /** Creates the cluster, and a stack that adopts its nodes. */
    async start(count: number): Promise<void> {
        sim = await startSimulation({ speed: 1, flapNewNodes: false });
        workers = Array.from({ length: count }, (_, at) => `w${at + 1}`);
        successors = workers.map((name) => `${name}b`);
        for (const [at, name] of [...CONTROLLERS, ...workers, ...successors].entries())
            sim.addHost(name, { address: `10.92.${at >> 7}.${(at & 127) + 1}` });
        for (const [at, name] of [...CONTROLLERS, ...workers].entries()) {
            if (at === 0) sim.bootstrapController(name, CONFIG);
            else if (CONTROLLERS.includes(name)) sim.addJoinedNode(name, "controller+worker", CONFIG);
            else sim.addJoinedNode(name, "worker");
            padNode(sim, name);
        }
        keepNodesPadded(sim);
        sendStatusReports(sim);
        addSystemPods(sim);
        // `Stack` simulates the Pulumi engine. Its provider reaches the simulated hosts through this SSH bastion.
        stack = new Stack("bench", await sim.addBastion(), []);
        const adopt = await prepareUp(workers, {});
        await adopt();
        for (let at = 0; at < count; at += REPLICAS) deploy(`group-${at}`, at);
    },

    async roll(change: Change): Promise<RolloutCost> {
        const up = await prepareUp(change === "replace" ? successors : workers, CHANGES[change]);
        const before = countDisruptions(change);
        let [requests, bytes] = [0, 0];
        sim.api.onResponse = (request, body) => {
            requests += 1;
            bytes += request.body.length + body.length;
        };
        const cpu = await providerCpu(up);
        const { length } = workers;
        assert.equal(countDisruptions(change) - before, length, `every worker must ${change} once`);
        sim.assertInvariants();
        return { requests: requests / length, kibibytes: bytes / 1024 / length, cpuMilliseconds: cpu / length };
    },
};

/** Creates the Deployments of a group of workers, and a StatefulSet with one local volume on each worker. */
function deploy(group: string, firstIndex: number): void {
    const { apps } = sim.cluster;
    const groupOf = (names: readonly string[]): string[] => names.slice(firstIndex, firstIndex + REPLICAS);
    for (const name of [...groupOf(workers), ...groupOf(successors)]) apps.label(name, { group });
    const placement = { namespace: group, on: groupOf(workers), nodeSelector: { group } };
    apps.add({ ...placement, name: `${group}-db`, kind: "StatefulSet", volume: "local", readiness: "probe" });
    for (let at = 1; at < PODS_PER_NODE; at += 1) apps.add({ ...placement, name: `${group}-app-${at}` });
}

function countDisruptions(change: Change): number {
    if (change === "restart") return sim.events.filter(isRestart).length;
    if (change === "reboot") return sim.hosts.reduce((sum, { bootCount: boots }) => sum + boots, 0);
    return workers.filter((name) => sim.cluster.store.get(RESOURCES.nodes, name) === undefined).length;
}

/** Runs the Pulumi program outside the measurement, and returns a function that performs `pulumi up`. */
async function prepareUp(names: readonly string[], pool: Partial<MkeWorkerPoolArgs>): Promise<() => Promise<void>> {
    const hosts = { cp: CONTROLLERS.join(" "), pools: { pool: names.join(" ") } };
    const { program, dependencies } = await registerProgram(sim, stack, { ...hosts, args: { pool } });
    return async () => {
        for (const { error } of await stack.up(program, { dependencies, parallel: PARALLEL })) if (error) throw error;
    };
}

useVirtualTime();
serve(rolling);
