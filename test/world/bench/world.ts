/** A process with a simulated cluster in it, of any size. */
import { caFingerprint, MARKER_PATH } from "../../../provider/adapters/host/probe";
import { OWNER_ANNOTATION, TOKEN_ANNOTATION } from "../../../provider/decide/host/names";
import type { HostMarker } from "../../../provider/model/host";
import type { ObservedOutputs } from "../../../provider/state/outputs";
import { K0S_VERSION, RESOURCES, type Simulation, startSimulation } from "../sim";
import { takeNodeListings } from "../sim/servers/api-objects";
import { padNode } from "./node-size";
import { serve } from "./process";

export interface ClusterSize {
    readonly controllers: number;
    readonly workers: number;
}

/** A machine as a program names it; no bastion is in between. */
export interface Machine {
    readonly host: string;
    readonly connection: { readonly user: string; readonly port: number; readonly privateKey: string };
}

/** A worker, and what the run that made it would have found. */
export interface Worker extends Machine {
    readonly owner: string;
    readonly found: ObservedOutputs;
}

export interface Cluster {
    readonly controllers: readonly Machine[];
    readonly workers: readonly Worker[];
}

export type World = typeof world;

let sim: Simulation;

const world = {
    async start({ controllers, workers }: ClusterSize): Promise<Cluster> {
        sim = await startSimulation({ speed: 1, wobble: false });
        const names = (letter: string, count: number) => Array.from({ length: count }, (_, i) => `${letter}${i + 1}`);
        for (const name of [...names("c", controllers), ...names("w", workers)]) settle(name);
        return {
            controllers: await Promise.all(names("c", controllers).map(machine)),
            workers: await Promise.all(names("w", workers).map(worker)),
        };
    },

    /** From now on the workers are those of an earlier run; before, they are nobody's. */
    mark(workers: readonly Worker[]): void {
        for (const { owner, found } of workers) {
            const { token, nodeName, clusterId = "", machineId = "" } = found;
            const marker: HostMarker = { version: 1, role: "worker", owner, token, nodeName, clusterId, machineId };
            sim.find(nodeName).files.write(MARKER_PATH, JSON.stringify(marker), 0o600);
            sim.cluster.store.update(RESOURCES.nodes, nodeName, ({ metadata }) => {
                metadata.annotations = {
                    ...metadata.annotations,
                    [OWNER_ANNOTATION]: owner,
                    [TOKEN_ANNOTATION]: token,
                };
            });
        }
    },

    nodeListings: (): number => takeNodeListings(sim.cluster),

    /** How many commands the controllers have been given since this was asked last. */
    commands(): number {
        const controllers = sim.hosts.filter(({ name }) => name.startsWith("c"));
        return controllers.reduce((sum, { commandLines }) => sum + commandLines.splice(0).length, 0);
    },
};

/** Each machine has an address of its own on the loopback interface. */
function settle(name: string): void {
    const index = sim.hosts.length + 1;
    sim.host(name, { address: `127.77.${index >> 8}.${index & 255}` });
    if (name === "c1") sim.bootstrapController(name);
    else sim.addSettled(name, name.startsWith("c") ? "controller+worker" : "worker");
    padNode(sim, name);
}

async function machine(name: string): Promise<Machine> {
    const { host, user, port, privateKey } = await sim.directConnectionArgs(name);
    return { host, connection: { user, port, privateKey } };
}

async function worker(name: string): Promise<Worker> {
    const { cluster } = sim;
    const { address, machineId } = sim.find(name);
    const found: ObservedOutputs = {
        ...{
            nodeName: name,
            status: "ready",
            state: "ready",
            drift: [],
            installedBinary: true,
            token: `token-${name}`,
        },
        ...{ clusterId: cluster.id, caFingerprint: caFingerprint(cluster.pki.ca), peerAddress: address, machineId },
        k0sVersion: K0S_VERSION,
    };
    return { ...(await machine(name)), owner: `organization/project/stack/${name}`, found };
}

serve(world);
