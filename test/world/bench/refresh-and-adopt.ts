/**
 * Compares refreshing and adopting many simulated workers with a baseline that only runs the provider's probe script on
 * the same hosts, through the bare ssh2 library.
 */
import { check } from "../../../provider/inputs/check";
import type { NodeInputs } from "../../../provider/model/inputs";
import { encodeOutputs, buildNodeOutputs } from "../../../provider/state/outputs";
import type { Cost } from "./measure";
import { BenchProcess } from "./bench-process";
import type { DeclaredNode, ProviderMethods, StoredNode } from "./provider-process";
import type { ClusterSize, SimulatedCluster, SimulatedWorker, SimulationMethods } from "./simulation-process";
import type { Ssh2Methods } from "./ssh2-process";
import { type Comparison, type Figure, ratio } from "./figures";

/** The highest acceptable multiples of the costs of bare ssh2. */
const GOALS = { refresh: 1.3, memory: 3, longestStall: 3, adoptionCpu: 10 };
/** The most commands on controllers and listings of the Nodes in one refresh, at any cluster size. */
const MAX_COMMANDS = 10;
const MAX_LISTINGS = 2;

interface Processes {
    readonly cluster: SimulatedCluster;
    readonly simulation: BenchProcess<SimulationMethods>;
    readonly provider: BenchProcess<ProviderMethods>;
    readonly ssh2: BenchProcess<Ssh2Methods>;
}

/** The provider and bare ssh2 run alternately. The best round of each counts, because other load only adds time. */
export function benchRefresh(size: ClusterSize, rounds: number): Promise<Figure[]> {
    return withCluster(size, async ({ cluster, simulation, provider, ssh2 }) => {
        await simulation.call("markAsOwned", cluster.workers);
        const nodes = cluster.workers.map((worker) => stateOf(cluster, worker));
        const [probes, reads, commands, listings]: [Cost[], Cost[], number[], number[]] = [[], [], [], []];
        for (let round = 0; round < rounds; round += 1) {
            probes.push(await ssh2.call("probeAll", cluster.workers));
            reads.push(await provider.call("read", nodes));
            commands.push(await simulation.call("takeControllerCommands"));
            listings.push(await simulation.call("takeNodeListings"));
            await provider.call("disconnect");
        }
        const what = `refresh ${size.workers} workers`;
        const time = ratio(what, { ...bestRounds(reads, probes, "seconds"), unit: "s", goal: GOALS.refresh });
        return [
            {
                ...time,
                measured: `${time.measured}, ${describeCpuPerNode(reads, size)}`,
                reference: `${time.reference}, ${describeCpuPerNode(probes, size)}`,
            },
            atMost(`${what}: commands on the controllers`, Math.max(...commands), MAX_COMMANDS),
            atMost(`${what}: Node listings`, Math.max(...listings), MAX_LISTINGS),
            ratio(`${what}: peak memory`, { ...bestRounds(reads, probes, "memory"), unit: "MiB", goal: GOALS.memory }),
            stallFigure(what, reads, probes),
        ];
    });
}

/** Measures the first `pulumi up` of a program whose workers have already joined the cluster. */
export function benchAdoption(size: ClusterSize): Promise<Figure[]> {
    return withCluster(size, async ({ cluster, provider, ssh2 }) => {
        const nodes = cluster.workers.map((worker) => declareNode(cluster, worker));
        // The first node loads the modules and is not counted.
        await provider.call("create", nodes.slice(0, 1));
        await ssh2.call("probeAll", cluster.workers.slice(0, 1));
        const { cost } = await provider.call("create", nodes.slice(1));
        const probeCost = await ssh2.call("probeAll", cluster.workers.slice(1));
        const what = `adopt ${size.workers} workers`;
        return [
            ratio(what, { ...bestRounds([cost], [probeCost], "cpuSeconds"), unit: "s CPU", goal: GOALS.adoptionCpu }),
            stallFigure(what, [cost], [probeCost]),
        ];
    });
}

/** The simulation, the provider and the baseline run in separate processes, so that their costs are separate. */
async function withCluster<T>(size: ClusterSize, action: (processes: Processes) => Promise<T>): Promise<T> {
    const simulation = new BenchProcess<SimulationMethods>("simulation-process.js");
    const provider = new BenchProcess<ProviderMethods>("provider-process.js");
    const ssh2 = new BenchProcess<Ssh2Methods>("ssh2-process.js");
    try {
        return await action({ cluster: await simulation.call("start", size), simulation, provider, ssh2 });
    } finally {
        ssh2.stop();
        provider.stop();
        simulation.stop();
    }
}

function declareNode({ controllers }: SimulatedCluster, { host, connection, owner }: SimulatedWorker): DeclaredNode {
    return { kind: "worker", args: { host, connection, owner, cluster: { controllers } } };
}

/** Returns the state that an earlier `pulumi up` would have stored for the worker. */
function stateOf(cluster: SimulatedCluster, worker: SimulatedWorker): StoredNode {
    const { inputs } = check("worker", declareNode(cluster, worker).args);
    const outs = buildNodeOutputs(inputs as unknown as NodeInputs, worker.outputs);
    return { kind: "worker", id: worker.host, outs: encodeOutputs(outs) };
}

function minimum(costs: readonly Cost[], field: keyof Cost): number {
    return Math.min(...costs.map((cost) => cost[field]));
}

function describeCpuPerNode(costs: readonly Cost[], { workers }: ClusterSize): string {
    return `${((minimum(costs, "cpuSeconds") * 1000) / workers).toFixed(1)} ms CPU per node`;
}

function bestRounds(
    provider: readonly Cost[],
    ssh2: readonly Cost[],
    field: keyof Cost,
): Omit<Comparison, "unit" | "goal"> {
    return { measured: minimum(provider, field), baseline: minimum(ssh2, field), baselineName: "bare ssh2" };
}

function stallFigure(what: string, provider: readonly Cost[], ssh2: readonly Cost[]): Figure {
    return ratio(`${what}: event loop blocked`, {
        ...bestRounds(provider, ssh2, "longestStall"),
        unit: "ms",
        goal: GOALS.longestStall,
    });
}

function atMost(what: string, count: number, goal: number): Figure {
    return { name: what, measured: String(count), reference: "", goal: `≤ ${goal}`, met: count <= goal };
}
