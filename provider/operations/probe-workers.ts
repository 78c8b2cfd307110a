import { Deadline } from "../basics/deadline";
import { defined } from "../basics/defined";
import { MkeError } from "../basics/errors";
import { Queue } from "../basics/queue";
import { shortList } from "../basics/text";
import { serverInUse } from "../decide/plans/stranded";
import { hasHeartbeat } from "../decide/state/alive";
import type { Bag } from "../model/bag";
import type { ClusterFacts, WorkerServer } from "../model/cluster";
import { inputsOf } from "../state/outputs";
import { openTarget, type Session } from "./session";
import { resolveServers } from "./worker-servers";
import { expectedPaths } from "./layout";

const CONCURRENCY = 32;
const TOTAL_SECONDS = 60;
const WORKER_TIMEOUT = 10_000;

type Servers = Readonly<Record<string, WorkerServer>>;

/**
 * For the removal of a controller: reads from each running worker of this stack which API server its kubelet uses now
 * (safety.md 20). For all other workers, the Node's annotation decides.
 */
export async function withWorkerServers(session: Session, facts: ClusterFacts): Promise<ClusterFacts> {
    if (session.inputs.role === "worker" || session.inputs.allowStrandedWorkers) return facts;
    return { ...facts, workerServers: await probeWorkers(session, facts) };
}

async function probeWorkers({ run, log }: Session, facts: ClusterFacts): Promise<Servers> {
    const deadline = Deadline.afterSeconds(TOTAL_SECONDS);
    const queue = new Queue(CONCURRENCY);
    const servers: Record<string, WorkerServer> = {};
    const failed: string[] = [];
    const probes = facts.nodes.map(async (node) => {
        const state = run.workers.find(facts.helper.clusterId, node.machineId);
        if (state?.["nodeName"] !== node.name || !hasHeartbeat(node, facts)) return;
        const server = await queue.run(() => probeWorker(state, deadline.within(WORKER_TIMEOUT)));
        if (server === undefined) failed.push(node.name);
        else servers[node.name] = server;
    });
    await Promise.all(probes);
    if (failed.length > 0)
        log.line(`could not read the API address on ${shortList(failed)}; using the Node annotation`);
    return servers;
}

async function probeWorker(state: Bag, deadline: Deadline): Promise<WorkerServer | undefined> {
    if (deadline.expired) return undefined;
    const inputs = inputsOf(state);
    try {
        const host = openTarget({ inputs, state });
        const facts = await host.probe(expectedPaths({ inputs, state }), deadline);
        const url = facts.machineId === state["machineId"] ? serverInUse(facts) : undefined;
        if (url === undefined) return undefined;
        const [addresses] = Object.values(await resolveServers(host, [url], deadline));
        return { url, ...defined({ addresses }) };
    } catch (error) {
        if (error instanceof MkeError) return undefined;
        throw error;
    }
}
