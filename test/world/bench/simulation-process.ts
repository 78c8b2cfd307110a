/** A child process that simulates a cluster of any size, whose hosts accept SSH connections on loopback addresses. */
import { caFingerprint, MARKER_PATH } from "../../../provider/adapters/host/probe";
import { OWNER_ANNOTATION, TOKEN_ANNOTATION } from "../../../provider/decide/host/names";
import type { HostMarker } from "../../../provider/model/host";
import type { ObservedOutputs } from "../../../provider/state/outputs";
import { K0S_VERSION, RESOURCES, type Simulation, startSimulation } from "../sim";
import { takeNodeListings } from "../sim/servers/api-objects";
import { serve } from "./bench-process";
import { padNode } from "./realistic-nodes";

/** The inputs for a direct SSH connection to a simulated host. */
export interface SshHost {
    readonly host: string;
    readonly connection: { readonly user: string; readonly port: number; readonly privateKey: string };
}

/** A worker, with the outputs that the provider would have stored after creating it. */
export interface SimulatedWorker extends SshHost {
    readonly owner: string;
    readonly outputs: ObservedOutputs;
}

const CONTROLLERS = ["c1", "c2", "c3"];

let sim: Simulation;

export const methods = {
    async start(workerCount: number) {
        sim = await startSimulation({ speed: 1, flapNewNodes: false });
        const workers = Array.from({ length: workerCount }, (_, index) => `w${index + 1}`);
        for (const name of [...CONTROLLERS, ...workers]) addNode(name);
        return {
            controllers: await Promise.all(CONTROLLERS.map(describeHost)),
            workers: await Promise.all(workers.map(describeWorker)),
        };
    },

    /**
     * Records which Pulumi resource owns each worker, as `create` does: in a file on the host (the "marker") and in
     * Node annotations. `token` is the ID of that `create`, not a join token.
     */
    markAsOwned(workers: readonly SimulatedWorker[]): void {
        for (const { owner, outputs } of workers) {
            const { token, nodeName, clusterId = "", machineId = "" } = outputs;
            const marker: HostMarker = { version: 1, role: "worker", owner, token, nodeName, clusterId, machineId };
            sim.getHost(nodeName).files.write(MARKER_PATH, JSON.stringify(marker), 0o600);
            const ownership = { [OWNER_ANNOTATION]: owner, [TOKEN_ANNOTATION]: token };
            sim.cluster.store.update(RESOURCES.nodes, nodeName, ({ metadata }) => {
                metadata.annotations = { ...metadata.annotations, ...ownership };
            });
        }
    },

    /** Returns how often the Nodes were listed since the last call. */
    takeNodeListings: (): number => takeNodeListings(sim.cluster),

    /** Returns how many commands the controllers have run since the last call. */
    takeControllerCommands: (): number =>
        CONTROLLERS.flatMap((name) => sim.getHost(name).commandLines.splice(0)).length,
};

/** Adds a host that has already joined the cluster. Each host has its own loopback address. */
function addNode(name: string): void {
    const index = sim.hosts.length + 1;
    sim.addHost(name, { address: `127.77.${Math.floor(index / 256)}.${index % 256}` });
    if (name === "c1") sim.bootstrapController(name);
    else sim.addJoinedNode(name, CONTROLLERS.includes(name) ? "controller+worker" : "worker");
    padNode(sim, name);
}

async function describeHost(name: string): Promise<SshHost> {
    const { host, user, port, privateKey } = await sim.directConnectionArgs(name);
    return { host, connection: { user, port, privateKey } };
}

async function describeWorker(name: string): Promise<SimulatedWorker> {
    const { address, machineId } = sim.getHost(name);
    const outputs: ObservedOutputs = {
        nodeName: name,
        status: "ready",
        state: "ready",
        drift: [],
        installedBinary: true,
        token: `token-${name}`,
        clusterId: sim.cluster.id,
        caFingerprint: caFingerprint(sim.cluster.pki.ca),
        peerAddress: address,
        machineId,
        k0sVersion: K0S_VERSION,
    };
    return { ...(await describeHost(name)), owner: `organization/project/stack/${name}`, outputs };
}

serve(methods);
