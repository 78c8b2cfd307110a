/** A child process that simulates rollouts. It uses virtual time, because a real rollout of 300 workers takes hours. */
import assert from "node:assert/strict";
import type { MkeWorkerPoolArgs } from "pulumi-mke";
import { addSystemPods } from "../engine/harm";
import { RESOURCES, type Simulation, startSimulation } from "../sim";
import { registerProgram } from "../engine/scene-program";
import { Stack } from "../engine/stack";
import { useVirtualTime } from "../engine/virtual-time";
import { isRestart } from "../support/upgrade";
import { keepNodesPadded, padNode, sendStatusReports } from "./realistic-nodes";
import { serve } from "./bench-process";
import { providerCpuMilliseconds } from "./provider-cpu";

const CONTROLLERS = ["c1", "c2", "c3"];
const PODS_PER_NODE = 30;
/** Each group of this many workers has its own Deployments, so that workloads have the same size in every cluster. */
const REPLICAS = 5;
/** Pulumi's default `--parallel` on a machine with 16 cores. */
const PARALLEL = 64;
const K0S_CONFIG = { spec: { network: { nodeLocalLoadBalancing: { enabled: true } } } };

/** The worker pool's inputs for each kind of rollout. For `replace`, the pool also gets new hosts. */
const POOL_INPUTS = {
    restart: { restartTriggers: [1] },
    reboot: { maintenance: { id: "bench", reboot: "always" } },
    replace: { drain: { rules: [{ volumes: "recreate", synced: "ready" }] } },
} as const;

export type RolloutKind = keyof typeof POOL_INPUTS;

/** The cost per node. The size counts the uncompressed bodies of requests and responses. */
export type RolloutCost = Readonly<Record<"requests" | "kibibytes" | "cpuMilliseconds", number>>;

let sim: Simulation;
let stack: Stack;
let workers: string[];
/** The blank machines that replace the workers. */
let successors: string[];

export const methods = {
    /** Creates the cluster, and a stack that adopts its nodes. */
    async start(workerCount: number): Promise<void> {
        sim = await startSimulation({ speed: 1, flapNewNodes: false });
        workers = Array.from({ length: workerCount }, (_, index) => `w${index + 1}`);
        successors = workers.map((name) => `${name}b`);
        for (const [index, name] of [...CONTROLLERS, ...workers, ...successors].entries())
            sim.addHost(name, { address: `10.92.${Math.floor(index / 128)}.${(index % 128) + 1}` });
        for (const name of [...CONTROLLERS, ...workers]) {
            if (name === "c1") sim.bootstrapController(name, K0S_CONFIG);
            else if (CONTROLLERS.includes(name)) sim.addJoinedNode(name, "controller+worker", K0S_CONFIG);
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
        for (let index = 0; index < workerCount; index += REPLICAS) deployWorkloads(index);
    },

    /** Runs one rollout over all workers, and returns its cost per worker. */
    async rollOut(kind: RolloutKind): Promise<RolloutCost> {
        const up = await prepareUp(kind === "replace" ? successors : workers, POOL_INPUTS[kind]);
        const disruptionsBefore = countDisruptions(kind);
        let [requests, bytes] = [0, 0];
        sim.api.onResponse = (request, body) => {
            requests += 1;
            bytes += request.body.length + body.length;
        };
        const cpu = await providerCpuMilliseconds(up);
        const count = workers.length;
        assert.equal(countDisruptions(kind) - disruptionsBefore, count, `every worker must ${kind} once`);
        sim.assertInvariants();
        return { requests: requests / count, kibibytes: bytes / 1024 / count, cpuMilliseconds: cpu / count };
    },
};

/** Creates the Deployments of a group of workers, and a StatefulSet with one local volume on each worker. */
function deployWorkloads(firstIndex: number): void {
    const group = `group-${firstIndex}`;
    const { apps } = sim.cluster;
    const groupOf = (names: readonly string[]): string[] => names.slice(firstIndex, firstIndex + REPLICAS);
    for (const name of [...groupOf(workers), ...groupOf(successors)]) apps.label(name, { group });
    const placement = { namespace: group, on: groupOf(workers), nodeSelector: { group } };
    apps.add({ ...placement, name: `${group}-db`, kind: "StatefulSet", volume: "local", readiness: "probe" });
    for (let app = 1; app < PODS_PER_NODE; app += 1) apps.add({ ...placement, name: `${group}-app-${app}` });
}

/** Counts the restarts, reboots or removals so far, to verify that a rollout has reached every worker. */
function countDisruptions(kind: RolloutKind): number {
    if (kind === "restart") return sim.events.filter(isRestart).length;
    if (kind === "reboot") return sim.hosts.reduce((sum, { bootCount }) => sum + bootCount, 0);
    return workers.filter((name) => sim.cluster.store.get(RESOURCES.nodes, name) === undefined).length;
}

/** Runs the Pulumi program outside the measurement, and returns a function that performs `pulumi up`. */
async function prepareUp(names: readonly string[], pool: Partial<MkeWorkerPoolArgs>): Promise<() => Promise<void>> {
    // `cp` is the control plane. Host names are separated by spaces.
    const hosts = { cp: CONTROLLERS.join(" "), pools: { pool: names.join(" ") } };
    const { program, dependencies } = await registerProgram(sim, stack, { ...hosts, args: { pool } });
    return async () => {
        for (const { error } of await stack.up(program, { dependencies, parallel: PARALLEL })) if (error) throw error;
    };
}

useVirtualTime();
serve(methods);
