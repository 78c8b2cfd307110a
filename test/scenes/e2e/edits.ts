import assert from "node:assert/strict";
import type { ComponentResourceOptions } from "@pulumi/pulumi";
import type { PulumiFn } from "@pulumi/pulumi/automation";
import { MkeControlPlane, type MkeControlPlaneArgs, MkeWorkerPool, type MkeWorkerPoolArgs } from "pulumi-mke";
import { RESOURCES } from "../../world/sim";
import type { EndToEndScene } from "../../world/support/engine-scene";

type Names = readonly string[] | Readonly<Record<string, string>>;

/** A control plane `cp` and a pool, with hosts given by their names in the simulation. */
export interface Edit {
    readonly controllers: Names;
    readonly workers?: Names;
    readonly plane?: Partial<MkeControlPlaneArgs>;
    readonly pool?: Partial<MkeWorkerPoolArgs>;
    readonly poolName?: string;
    readonly planeName?: string;
    readonly planeOpts?: ComponentResourceOptions;
}

export const RESET = { onDestroy: "reset" } as const;
/** Workers then depend on no single controller. */
export const BALANCED = {
    config: { spec: { network: { nodeLocalLoadBalancing: { enabled: true } } } },
    flapNewNodes: false,
};

export function sharedInputs({ sim }: EndToEndScene) {
    const preflight = { os: false, minDiskMiB: false } as const;
    return { connection: sim.connectionArgs("c1"), preflight, timeouts: { connect: 10, ready: 20, api: 20 } };
}

export function hostsOf({ sim }: EndToEndScene, names: Names): string[] | Record<string, string> {
    const addresses = Object.entries(names).map(([key, name]) => [key, sim.getHost(name).address] as const);
    return Array.isArray(names) ? addresses.map(([, address]) => address) : Object.fromEntries(addresses);
}

export function programOf(scene: EndToEndScene, edit: Edit): PulumiFn {
    const { controllers, workers, plane, pool, poolName = "worker", planeName = "cp", planeOpts } = edit;
    return () => {
        const shared = sharedInputs(scene);
        const { cluster } = new MkeControlPlane(
            planeName,
            { ...shared, hosts: hostsOf(scene, controllers), ...plane },
            planeOpts,
        );
        if (workers !== undefined)
            new MkeWorkerPool(poolName, { ...shared, cluster, hosts: hostsOf(scene, workers), ...pool });
        return Promise.resolve();
    };
}

/** Makes these hosts members without the provider, and adopts them. */
export async function adopt(scene: EndToEndScene, edit: Edit): Promise<void> {
    const { sim, engine } = scene;
    for (const name of Object.values(edit.controllers).slice(1))
        sim.addJoinedNode(name, "controller+worker", BALANCED.config);
    for (const name of Object.values(edit.workers ?? [])) sim.addJoinedNode(name, "worker");
    await engine.up(programOf(scene, edit));
}

/** Everything that the command printed, on one line. */
export async function outputOf({ engine }: EndToEndScene, command: () => Promise<unknown>): Promise<string> {
    const since = engine.output.length;
    await command();
    return engine.output.slice(since).join("").replace(/\s+/g, " ");
}

export function refusalOf(scene: EndToEndScene, command: () => Promise<unknown>): Promise<string> {
    return outputOf(scene, () => assert.rejects(command(), /error: /));
}

/** The hosts that hold k0s data. */
export function installed({ sim }: EndToEndScene): string[] {
    return sim.hosts.filter(({ files }) => files.exists("/var/lib/k0s")).map(({ name }) => name);
}

export function nodeNames({ sim }: EndToEndScene, cluster = 0): string[] {
    const nodes = sim.world.clusters[cluster]?.store.list(RESOURCES.nodes) ?? [];
    return nodes.map(({ metadata }) => metadata.name).sort();
}
