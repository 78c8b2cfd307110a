/** Probes the hosts of other nodes, for facts that a controller's operation cannot get from the cluster. */
import { Deadline } from "../../basics/deadline";
import { isFailure, MAY_PASS, type MkeError } from "../../basics/errors";
import { omitUndefined } from "../../basics/omit-undefined";
import { bestEffort } from "../../basics/best-effort";
import { Queue } from "../../basics/queue";
import { shortList } from "../../basics/text";
import { OWNER_ANNOTATION } from "../../decide/host/names";
import { apiServerInUse } from "../../decide/api-access/stranded-workers";
import { hasHeartbeat } from "../../decide/dead-nodes/liveness";
import { isErasedHostOf } from "../../decide/dead-nodes/dead-nodes";
import { haveCommonAddress } from "../../model/addresses";
import type { ClusterFacts, WorkerServer } from "../../model/cluster";
import { type NodeOutputs } from "../../state/outputs";
import type { Run } from "../../run/run";
import { resolveServers } from "./api-servers";
import { validDependentInputs } from "./dependents";
import { pinnedOpenerOf } from "./host-keys";
import { expectedPaths } from "./layout";
import { tryConnectAndProbe } from "./other-hosts";
import type { Session } from "./session";
import { PROBE_SECONDS, probeErasedHost } from "./probe-erased";
import { openTarget } from "./target";
import { compareMachineIds } from "../../model/membership/machine-id";

const WORKER_PROBE_LIMITS = { concurrency: 32, totalSeconds: 60, perHostMs: 10_000 };

/**
 * The cluster cannot tell a node that is temporarily down from a node whose machine was erased or replaced, and which
 * will never recover. Probes the hosts of the broken nodes to find out (safety.md 25).
 *
 * The result for controllers is added to the returned cluster facts, as `erasedMembers`. The result for workers is
 * recorded in `run.program`, which all operations of this Pulumi run share.
 */
export async function detectReplacedMachines(session: Session, cluster: ClusterFacts): Promise<ClusterFacts> {
    if (session.inputs.role === "worker") return cluster;
    const [erasedMembers] = await Promise.all([
        findErasedMembers(session, cluster),
        recordWorkerMachineIds(session, cluster),
    ]);
    return erasedMembers.length === 0 ? cluster : { ...cluster, erasedMembers };
}

/** The unhealthy etcd members whose host, as listed in `cluster.controllers`, no longer has k0s. */
async function findErasedMembers({ inputs, run }: Session, { members }: ClusterFacts): Promise<bigint[]> {
    const otherMembers = members.filter(({ peerHosts }) => !haveCommonAddress(peerHosts, [inputs.host]));
    const unhealthyMembers = otherMembers.filter(({ health }) => health !== "healthy");
    if (unhealthyMembers.length === 0) return [];
    const healthyAddresses = otherMembers
        .filter(({ health }) => health === "healthy")
        .flatMap(({ peerHosts }) => peerHosts);
    const probes = inputs.cluster.controllers
        .filter(({ host }) => !haveCommonAddress([host], [inputs.host, ...healthyAddresses]))
        .map(({ host, connection }) => probeErasedHost(run, pinnedOpenerOf(run)(host, connection), inputs));
    const hosts = await Promise.all(probes);
    return unhealthyMembers
        .filter((member) => hosts.some((host) => host && isErasedHostOf(member, host)))
        .map(({ id }) => id);
}

/**
 * Probes the workers whose Nodes are NotReady, and records their current machine IDs. If w1's VM was replaced, its old
 * Node stays NotReady, and must not block an operation on controller c1. A new machine ID shows that the Node is
 * obsolete. c1 has to probe w1 itself, because Pulumi starts w1's operation only after the controllers have finished.
 */
async function recordWorkerMachineIds({ inputs, run }: Session, { nodes }: ClusterFacts): Promise<void> {
    const notReadyNodes = nodes.filter(({ ready }) => !ready);
    const owners = new Set(notReadyNodes.map(({ annotations }) => annotations[OWNER_ANNOTATION]));
    const addresses = notReadyNodes.flatMap((node) => node.addresses);
    // The worker resources that depend on this controller and own a NotReady Node. An `owner` identifies a resource.
    const workers = run.dependents
        .listWaitingFor(inputs.owner)
        .filter(({ kind, owner }) => kind === "worker" && owners.has(owner));
    const probes = validDependentInputs(workers, inputs)
        .filter((worker) => run.program.resourceOf(worker)?.machineId === undefined)
        // Skip a host that still has the address of a NotReady Node. It is most likely down, so a probe would time out.
        .filter(({ host }) => !haveCommonAddress([host], addresses))
        .map(async (worker) => {
            const machine = await tryConnectAndProbe(run, worker, PROBE_SECONDS);
            if (!("skipped" in machine)) run.program.recordMachineId(worker, machine.hostFacts.machineId);
        });
    await Promise.all(probes);
}

/**
 * Removing a controller cuts off the kubelets that use its API server (safety.md 20). Reads over SSH which API server
 * each running worker of this stack uses, and adds the results to the cluster facts. For a worker without a result,
 * planning falls back to the server in the Node's annotation.
 */
export async function withWorkerApiServers(
    { inputs, run, log }: Session,
    cluster: ClusterFacts,
): Promise<ClusterFacts> {
    if (inputs.role === "worker" || inputs.allowStrandedWorkers) return cluster;
    const deadline = Deadline.afterSeconds(WORKER_PROBE_LIMITS.totalSeconds);
    const queue = new Queue(WORKER_PROBE_LIMITS.concurrency);
    const workerServers: Record<string, WorkerServer> = {};
    const failedNodeNames: string[] = [];
    const { clusterId } = cluster.helperController;
    // A later read would not help with a worker that this run is changing, or that rejects the login.
    const notAwaited = new Set(run.departures(clusterId).inFlightNodeNames);
    const probes = cluster.nodes.map(async (node) => {
        const state = run.outputs.findStoredWorker(clusterId, node);
        if (state === undefined || !(node.ready || hasHeartbeat(node, cluster))) return;
        const onFailure = (error: MkeError): void => {
            if (!isFailure(error, MAY_PASS)) notAwaited.add(node.name);
        };
        const server = await queue.run(() =>
            bestEffort(readWorkerApiServer(run, state, deadline.within(WORKER_PROBE_LIMITS.perHostMs)), onFailure),
        );
        if (server === undefined) failedNodeNames.push(node.name);
        else workerServers[node.name] = server;
    });
    await Promise.all(probes);
    const unreadWorkers = failedNodeNames.filter((name) => !notAwaited.has(name)).sort();
    // The plan reports the workers that it waits for.
    const skipped = failedNodeNames.filter((name) => notAwaited.has(name));
    if (skipped.length > 0)
        log.line(`could not read the API address on ${shortList(skipped)}; using the Node annotation`);
    return { ...cluster, workerServers, unreadWorkers };
}

async function readWorkerApiServer(
    run: Run,
    state: NodeOutputs,
    deadline: Deadline,
): Promise<WorkerServer | undefined> {
    if (deadline.expired) return undefined;
    const worker = { inputs: run.storedInputs(state), state };
    const host = openTarget(worker);
    const facts = await host.probe(expectedPaths(worker), deadline, "peer");
    const url = compareMachineIds(facts.machineId, state.machineId) === "other" ? undefined : apiServerInUse(facts);
    if (url === undefined) return undefined;
    const [addresses] = Object.values(await resolveServers(host, [url], deadline));
    return { url, ...omitUndefined({ addresses }) };
}
