import type { RawObject } from "../../../provider/model/raw-object";
import { check } from "../../../provider/inputs/check";
import type { NodeInputs } from "../../../provider/model/inputs";
import { encodeOutputs, buildNodeOutputs } from "../../../provider/state/outputs";
import type { Bare } from "./bare";
import type { Cost } from "./cost";
import { Other } from "./process";
import type { Made, Provider } from "./provider";
import { type Comparison, type Figure, ratio } from "./table";
import type { Cluster, ClusterSize, Worker, World } from "./world";

/** Multiples of what bare ssh2 needs to probe the same hosts. */
const GOALS = { refresh: 1.3, memory: 3, blocked: 3, adoptionCpu: 10 };
/** Request counts, at any cluster size. */
const MAX_COMMANDS = 10;
const MAX_LISTINGS = 2;

interface Processes {
    readonly cluster: Cluster;
    readonly world: Other<World>;
    readonly provider: Other<Provider>;
    readonly bare: Other<Bare>;
}

/** The provider and bare ssh2 take turns. The best round of each counts, because other load only adds time. */
export function readNodes(size: ClusterSize, rounds: number): Promise<Figure[]> {
    return withCluster(size, async ({ cluster, world, provider, bare }) => {
        await world.ask("mark", cluster.workers);
        const nodes = cluster.workers.map((worker) => stateOf(cluster, worker));
        const [references, reads, commands, listings]: [Cost[], Cost[], number[], number[]] = [[], [], [], []];
        for (let round = 0; round < rounds; round += 1) {
            references.push(await bare.ask("read", cluster.workers));
            reads.push(await provider.ask("read", nodes));
            commands.push(await world.ask("commands"));
            listings.push(await world.ask("nodeListings"));
            await provider.ask("disconnect");
        }
        const what = `refresh ${size.workers} workers`;
        const time = ratio(what, { ...best(reads, references, "seconds"), unit: "s", goal: GOALS.refresh });
        return [
            {
                ...time,
                measured: `${time.measured}, ${perNode(reads, size)}`,
                reference: `${time.reference}, ${perNode(references, size)}`,
            },
            atMost(`${what}: commands on the controllers`, Math.max(...commands), MAX_COMMANDS),
            atMost(`${what}: Node listings`, Math.max(...listings), MAX_LISTINGS),
            ratio(`${what}: peak memory`, { ...best(reads, references, "memory"), unit: "MiB", goal: GOALS.memory }),
            blocked(what, reads, references),
        ];
    });
}

/** The first `pulumi up` with existing workers. */
export function adoptNodes(size: ClusterSize): Promise<Figure[]> {
    return withCluster(size, async ({ cluster, provider, bare }) => {
        const wanted = cluster.workers.map((worker) => ({
            kind: "worker" as const,
            program: programOf(cluster, worker),
        }));
        // The first node loads the modules and is not counted.
        await provider.ask("create", wanted.slice(0, 1));
        await bare.ask("read", cluster.workers.slice(0, 1));
        const { cost } = await provider.ask("create", wanted.slice(1));
        const reference = await bare.ask("read", cluster.workers.slice(1));
        const what = `adopt ${size.workers} workers`;
        return [
            ratio(what, { ...best([cost], [reference], "cpuSeconds"), unit: "s CPU", goal: GOALS.adoptionCpu }),
            blocked(what, [cost], [reference]),
        ];
    });
}

/** The cluster has a process of its own, so that its work is not counted as ours. */
async function withCluster<T>(size: ClusterSize, action: (processes: Processes) => Promise<T>): Promise<T> {
    const world = new Other<World>("world.js");
    const provider = new Other<Provider>("provider.js");
    const bare = new Other<Bare>("bare.js");
    try {
        return await action({ cluster: await world.ask("start", size), world, provider, bare });
    } finally {
        bare.end();
        provider.end();
        world.end();
    }
}

function programOf({ controllers }: Cluster, { host, connection, owner }: Worker): RawObject {
    return { host, connection, owner, cluster: { controllers } };
}

/** As if an earlier run had made it. */
function stateOf(cluster: Cluster, worker: Worker): Made {
    const { inputs } = check("worker", programOf(cluster, worker));
    const outs = buildNodeOutputs(inputs as unknown as NodeInputs, worker.found);
    return { kind: "worker", id: worker.host, outs: encodeOutputs(outs) };
}

function least(costs: readonly Cost[], what: keyof Cost): number {
    return Math.min(...costs.map((cost) => cost[what]));
}

function perNode(costs: readonly Cost[], { workers }: ClusterSize): string {
    return `${((least(costs, "cpuSeconds") * 1000) / workers).toFixed(1)} ms CPU per node`;
}

function best(own: readonly Cost[], bare: readonly Cost[], what: keyof Cost): Omit<Comparison, "unit" | "goal"> {
    return { own: least(own, what), baseline: least(bare, what), baselineName: "bare ssh2" };
}

function blocked(what: string, own: readonly Cost[], bare: readonly Cost[]): Figure {
    return ratio(`${what}: event loop blocked`, { ...best(own, bare, "blocked"), unit: "ms", goal: GOALS.blocked });
}

function atMost(what: string, count: number, goal: number): Figure {
    return { what, measured: String(count), reference: "", goal: `≤ ${goal}`, met: count <= goal };
}
