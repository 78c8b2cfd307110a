/**
 * Compares refreshing and adopting many simulated workers with a baseline that only runs the provider's probe script on
 * the same hosts, through the bare ssh2 library.
 */
import { check } from "../../../provider/inputs/check";
import type { NodeInputs } from "../../../provider/model/inputs";
import { buildNodeOutputs, encodeOutputs } from "../../../provider/state/outputs";
import { type Call, type ChildMethods, withProcess } from "./bench-process";
import { type Figure, maximum, minimum, ratio } from "./figures";
import { type Cost, repeat } from "./measure";
import type { DeclaredNode, StoredNode } from "./provider-process";
import type { SimulatedWorker, SshHost } from "./simulation-process";

const TIME_GOAL = { maxRatio: 1.5, baselineName: "bare ssh2", unit: "s" };
const MEMORY_GOAL = { maxRatio: 3, baselineName: "bare ssh2", unit: "MiB" };
const STALL_GOAL = { maxRatio: 3, baselineName: "bare ssh2", unit: "ms" };
const RELEASE_GOAL = { maxRatio: 1.05, baselineName: "the other checkout", unit: "s" };
const ADOPTION_GOAL = { maxRatio: 10, baselineName: "bare ssh2", unit: "s CPU" };
/** The most commands on controllers and listings of the Nodes in one refresh, at any cluster size. */
const MAX_COMMANDS = 10;
const MAX_LISTINGS = 2;

interface Processes {
    readonly callSimulation: Call<ChildMethods["simulation-process"]>;
    readonly callProvider: Call<ChildMethods["provider-process"]>;
    readonly callSsh2: Call<ChildMethods["ssh2-process"]>;
}

/** The provider and bare ssh2 run alternately. The best round of each counts, because other load only adds time. */
export function benchRefresh(workerCount: number, roundCount: number): Promise<Figure[]> {
    return withProcesses(async ({ callSimulation, callProvider, callSsh2 }) => {
        const { controllers, workers } = await callSimulation("start", workerCount);
        await callSimulation("markAsOwned", workers);
        const nodes = workers.map((worker) => storedNode(worker, controllers));
        const rounds = await repeat(roundCount, async () => {
            const probe = await callSsh2("probeAll", workers);
            const read = await callProvider("read", nodes);
            const commands = await callSimulation("takeControllerCommands");
            const listings = await callSimulation("takeNodeListings");
            await callProvider("disconnect");
            return { probe, read, commands, listings };
        });

        const title = `refresh ${workerCount} workers`;
        const reads = rounds.map(({ read }) => read);
        const probes = rounds.map(({ probe }) => probe);
        const cpuPerNode = (costs: readonly Cost[]) =>
            `${((minimum(costs, "cpuSeconds") * 1000) / workerCount).toFixed(1)} ms CPU per node`;
        const time = ratio(title, minimum(reads, "seconds"), minimum(probes, "seconds"), TIME_GOAL);
        return [
            {
                ...time,
                measured: `${time.measured}, ${cpuPerNode(reads)}`,
                baseline: `${time.baseline}, ${cpuPerNode(probes)}`,
            },
            atMost(`${title}: commands on the controllers`, maximum(rounds, "commands"), MAX_COMMANDS),
            atMost(`${title}: Node listings`, maximum(rounds, "listings"), MAX_LISTINGS),
            ratio(`${title}: peak memory`, minimum(reads, "memoryMiB"), minimum(probes, "memoryMiB"), MEMORY_GOAL),
            ratio(`${title}: event loop blocked`, minimum(reads, "stallMs"), minimum(probes, "stallMs"), STALL_GOAL),
        ];
    });
}

/** Refreshes the same simulated workers with this provider and with that of another built checkout, alternately. */
export function benchRefreshAgainst(checkout: string, workerCount: number, roundCount: number): Promise<Figure[]> {
    return withProcesses(async ({ callSimulation, callProvider }) => {
        const { controllers, workers } = await callSimulation("start", workerCount);
        await callSimulation("markAsOwned", workers);
        const nodes = workers.map((worker) => storedNode(worker, controllers));
        const secondsOf = async (call: Processes["callProvider"]): Promise<number> => {
            const { seconds } = await call("read", nodes);
            await call("disconnect");
            return seconds;
        };
        const compare = (callOther: Processes["callProvider"]) =>
            repeat(roundCount, async () => ({ other: await secondsOf(callOther), own: await secondsOf(callProvider) }));
        const rounds = await withProcess("provider-process", compare, checkout);
        const title = `refresh ${workerCount} workers, against another checkout`;
        return [ratio(title, minimum(rounds, "own"), minimum(rounds, "other"), RELEASE_GOAL)];
    });
}

/** Measures the first `pulumi up` of a program whose workers have already joined the cluster. */
export function benchAdoption(workerCount: number): Promise<Figure[]> {
    return withProcesses(async ({ callSimulation, callProvider, callSsh2 }) => {
        const { controllers, workers } = await callSimulation("start", workerCount);
        const nodes = workers.map((worker) => declaredNode(worker, controllers));
        // The first node loads the modules and is not counted.
        await callProvider("create", nodes.slice(0, 1));
        await callSsh2("probeAll", workers.slice(0, 1));
        const { cost } = await callProvider("create", nodes.slice(1));
        const probeCost = await callSsh2("probeAll", workers.slice(1));
        const title = `adopt ${workerCount} workers`;
        return [
            ratio(title, cost.cpuSeconds, probeCost.cpuSeconds, ADOPTION_GOAL),
            ratio(`${title}: event loop blocked`, cost.stallMs, probeCost.stallMs, STALL_GOAL),
        ];
    });
}

/** The simulation, the provider and the baseline run in separate processes, so that their costs are separate. */
function withProcesses(action: (processes: Processes) => Promise<Figure[]>): Promise<Figure[]> {
    return withProcess("simulation-process", (callSimulation) =>
        withProcess("provider-process", (callProvider) =>
            withProcess("ssh2-process", (callSsh2) => action({ callSimulation, callProvider, callSsh2 })),
        ),
    );
}

function declaredNode({ host, connection, owner }: SimulatedWorker, controllers: readonly SshHost[]): DeclaredNode {
    return { kind: "worker", args: { host, connection, owner, cluster: { controllers } } };
}

/** Returns the state that an earlier `pulumi up` would have stored for the worker. */
function storedNode(worker: SimulatedWorker, controllers: readonly SshHost[]): StoredNode {
    const { inputs } = check("worker", declaredNode(worker, controllers).args);
    const outputs = buildNodeOutputs(inputs as unknown as NodeInputs, worker.outputs);
    return { kind: "worker", id: worker.host, outs: encodeOutputs(outputs) };
}

function atMost(name: string, count: number, limit: number): Figure {
    return { name, measured: String(count), baseline: "", goal: `≤ ${limit}`, isMet: count <= limit };
}
