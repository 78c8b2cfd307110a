/** The demo's simulated cluster, the Pulumi program that manages it, and the checks after each `pulumi up`. */
import assert from "node:assert/strict";
import type { PulumiFn } from "@pulumi/pulumi/automation";
import { type DrainArgs, MkeControllerNode, MkeWorkerNode } from "pulumi-mke";
import { type App, RESOURCES, type Simulation, startSimulation } from "../sim";
import { isReady } from "../sim/k0s/kubelet";

/** The host names of a cluster's nodes. */
export interface Nodes {
    readonly controllers: readonly string[];
    readonly workers: readonly string[];
}

export const OLD_NODES: Nodes = { controllers: ["c1", "c2", "c3"], workers: ["w1", "w2", "w3"] };
export const NEW_NODES: Nodes = { controllers: ["c4", "c5", "c6"], workers: ["w4", "w5", "w6"] };
export const LOAD_BALANCER = "10.77.0.1";

/** A simulated cluster on `OLD_NODES` that runs a database and a wiki on local volumes. `NEW_NODES` are blank machines. */
export class DemoCluster {
    private constructor(
        readonly sim: Simulation,
        readonly database: App,
        private readonly wiki: App,
    ) {}

    static async start(): Promise<DemoCluster> {
        const sim = await startSimulation();
        const controllers = [...OLD_NODES.controllers, ...NEW_NODES.controllers];
        const workers = [...OLD_NODES.workers, ...NEW_NODES.workers];
        controllers.forEach((name, index) => sim.addHost(name, { address: `10.77.0.${11 + index}` }));
        workers.forEach((name, index) => sim.addHost(name, { address: `10.77.0.${21 + index}` }));
        sim.addLoadBalancer(LOAD_BALANCER, controllers);

        const k0sConfig = { spec: { api: { externalAddress: LOAD_BALANCER } } };
        sim.bootstrapController("c1", k0sConfig, { role: "controller" });
        for (const name of OLD_NODES.controllers.slice(1)) sim.addJoinedNode(name, "controller", k0sConfig);
        for (const name of OLD_NODES.workers) sim.addJoinedNode(name, "worker");
        const database = sim.cluster.apps.add({
            name: "db",
            kind: "StatefulSet",
            on: OLD_NODES.workers,
            volume: "local",
            antiAffinity: true,
            readiness: "probe",
            startSeconds: 20,
        });
        const wiki = sim.cluster.apps.add({ name: "wiki", kind: "StatefulSet", on: ["w1"], volume: "local" });
        return new DemoCluster(sim, database, wiki);
    }

    /** The Pulumi program that declares these nodes. Resources are named by position, so a new host replaces a node. */
    program({ controllers, workers }: Nodes, drain: DrainArgs = {}): PulumiFn {
        const addressOf = (name: string): string => this.sim.getHost(name).address;
        const cluster = { controllers: controllers.map(addressOf) };
        const shared = { connection: this.sim.connectionArgs("c1"), cluster, drain };
        return async () => {
            for (const [index, host] of cluster.controllers.entries())
                new MkeControllerNode(`controller-${index + 1}`, { ...shared, host, role: "controller" });
            for (const [index, host] of workers.map(addressOf).entries())
                new MkeWorkerNode(`worker-${index + 1}`, { ...shared, host });
        };
    }

    /** Asserts that exactly these nodes form the cluster and hold the database, and returns a summary. */
    async verify({ controllers, workers }: Nodes): Promise<string[]> {
        const { sim, database, wiki } = this;
        const nodes = () => sim.cluster.store.list(RESOURCES.nodes);
        await sim.waitUntil("all Nodes are Ready", () => nodes().every(({ status }) => isReady(status)));
        sim.assertInvariants();

        const nodeNames = nodes().map(({ metadata }) => metadata.name);
        const hostsWithData = sim.hosts.filter(({ files }) => files.isDirectory("/var/lib/k0s"));
        const actual = {
            "etcd voters": sim.cluster.etcd.voters.map(({ name }) => name).sort(),
            "Ready Nodes": nodeNames.sort(),
            "database pods": database.nodes,
            "database volumes": [...database.claims.disks.values()].sort(),
            "wiki (one replica), with its data": wiki.nodes,
            "hosts with k0s data": hostsWithData.map(({ name }) => name),
        };
        assert.deepEqual(actual, {
            "etcd voters": controllers,
            "Ready Nodes": workers,
            "database pods": workers,
            "database volumes": workers,
            "wiki (one replica), with its data": workers.slice(0, 1),
            "hosts with k0s data": [...controllers, ...workers],
        });
        assert.equal(database.serving, database.replicas, "a database replica is not serving");
        assert.deepEqual([wiki.serving, wiki.claims.contents.staleReads], [1, []], "the wiki has lost its data");
        return Object.entries(actual).map(([title, names]) => `${title}: ${names.join(" ")}`);
    }
}
