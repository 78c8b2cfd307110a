/** The clusters whose bootstrap and upgrade are measured. */
import { join } from "node:path";
import type { PulumiFn } from "@pulumi/pulumi/automation";
import { Document } from "yaml";
import { startBalancer } from "../lab/balancer";
import {
    addMachine,
    DEFAULT_FLAGS,
    defaultConfig,
    defaultProgram,
    type Release,
    releaseOf,
} from "../lab/default-cluster";
import { clusterConfig, clusterProgram, type K0sBinary, type Layout } from "../lab/from-blank";
import {
    bootMachine,
    c1,
    c2,
    c3,
    CONTROLLER_FLAGS,
    destroyLab,
    GATEWAY,
    type Machine,
    machineAt,
    makeImage,
    placeImage,
    w1,
} from "../lab/machines";

const MACHINES: Layout = { controllers: [c1, c2, c3], workers: [w1, machineAt("w2", 22)] };

export interface BenchCluster {
    readonly title: string;
    readonly layout: Layout;
    readonly boot: (machine: Machine) => Promise<void>;
    readonly releaseOf: (k0s: K0sBinary) => Promise<Release>;
    readonly program: (release: Release) => PulumiFn;
    /** The same cluster for k0sctl. */
    readonly k0sConfig: unknown;
    readonly controllerFlags: readonly string[];
    /** The least number of pods in `kube-system` on each node. */
    readonly podsPerNode: number;
    /** It has a CNI and DNS, so clients can request a Service during the upgrade. */
    readonly servesClients: boolean;
}

/** No system pods but the node-local balancer, if that. `folder` receives its image. */
export async function minimalCluster(folder: string, nodeLocal: boolean): Promise<BenchCluster> {
    const layout = { ...MACHINES, nodeLocal };
    const image = join(folder, "image.tar");
    await makeImage(image);
    const config = new Document(await clusterConfig(nodeLocal));
    // The provider's bootstrap enables it by default, and k0sctl does not.
    if (nodeLocal) config.setIn(["spec", "network", "nodeLocalLoadBalancing", "enabled"], true);
    return {
        title: "minimal cluster",
        layout,
        boot: (machine) => bootMachine(machine).then(() => placeImage(machine, image)),
        releaseOf: (k0s) => Promise.resolve({ k0s, files: {} }),
        program: ({ k0s }) => clusterProgram(layout, k0s),
        k0sConfig: config.toJS(),
        controllerFlags: CONTROLLER_FLAGS,
        podsPerNode: nodeLocal ? 1 : 0,
        servesClients: false,
    };
}

/** k0s's default components, from an image bundle. */
export async function defaultCluster(): Promise<BenchCluster> {
    return {
        title: "default cluster",
        layout: MACHINES,
        boot: addMachine,
        releaseOf,
        program: (release) => defaultProgram({ ...MACHINES, release }),
        k0sConfig: await defaultConfig(),
        controllerFlags: DEFAULT_FLAGS,
        podsPerNode: ["nllb", "kube-proxy", "kube-router", "konnectivity-agent"].length,
        servesClients: true,
    };
}

export async function onBlankMachines<T>({ layout, boot }: BenchCluster, action: () => Promise<T>): Promise<T> {
    const { controllers, workers } = layout;
    await destroyLab();
    for (const machine of [...controllers, ...workers]) await boot(machine);
    const balancers = await Promise.all(
        [6443, 9443].map((port) =>
            startBalancer({ host: GATEWAY, port }, () => controllers.map(({ address }) => ({ host: address, port }))),
        ),
    );
    return action().finally(() => Promise.all(balancers.map((balancer) => balancer.close())));
}
