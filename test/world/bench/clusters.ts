/**
 * Defines the clusters that the benchmarks bootstrap and upgrade, and boots their machines. They run real k0s in the
 * lab, a set of test machines on this host (see test/world/lab/README.md).
 */
import { join } from "node:path";
import type { PulumiFn } from "@pulumi/pulumi/automation";
import { Document } from "yaml";
import { startBalancer } from "../lab/balancer";
import {
    addMachine,
    bundleOf,
    DEFAULT_FLAGS,
    defaultConfig,
    defaultProgram,
    type Release,
    releaseOf,
    removeBundles,
} from "../lab/default-cluster";
import { clusterConfig, clusterProgram, type K0sBinary, type Layout } from "../lab/from-blank";
import {
    bootMachine,
    buildImage,
    c1,
    c2,
    c3,
    CONTROLLER_FLAGS,
    destroyLab,
    GATEWAY,
    type Machine,
    placeImage,
    runOn,
    upload,
    w1,
    w2,
} from "../lab/machines";
import { withTempFolder } from "./setup";

const MACHINES: Layout = { controllers: [c1, c2, c3], workers: [w1, w2] };

export interface BenchCluster {
    readonly title: string;
    readonly layout: Layout;
    readonly boot: (machine: Machine) => Promise<void>;
    /** Returns the binary together with the image bundle that its system pods need, if any. */
    readonly releaseOf: (k0s: K0sBinary) => Promise<Release>;
    /** Runs before each upgrade, and is not timed. */
    readonly prepareUpgrade?: (k0s: K0sBinary) => Promise<void>;
    readonly program: (release: Release) => PulumiFn;
    /** The k0s configuration and the flags with which k0sctl installs the same cluster. */
    readonly k0sConfig: unknown;
    readonly controllerFlags: readonly string[];
    /** The minimum number of pods in `kube-system` on each node. */
    readonly podsPerNode: number;
    /** True if the cluster has a CNI and DNS, so that client pods can request a Service during the upgrade. */
    readonly servesClients: boolean;
}

/** A cluster whose only system pod is the optional node-local load balancer. The pods' image is built in `folder`. */
export async function minimalCluster(folder: string, { nodeLocal }: { nodeLocal: boolean }): Promise<BenchCluster> {
    const layout = { ...MACHINES, nodeLocal };
    const image = join(folder, "image.tar");
    await buildImage(image);
    const config = new Document(await clusterConfig(nodeLocal));
    // The provider enables node-local load balancing by default, but k0sctl does not.
    if (nodeLocal) config.setIn(["spec", "network", "nodeLocalLoadBalancing", "enabled"], true);
    return {
        title: "minimal cluster",
        layout,
        boot: (machine) => bootWithImage(machine, image),
        releaseOf: (k0s) => Promise.resolve({ k0s, files: {} }),
        program: ({ k0s }) => clusterProgram(layout, k0s),
        k0sConfig: config.toJS(),
        controllerFlags: CONTROLLER_FLAGS,
        podsPerNode: nodeLocal ? 1 : 0,
        servesClients: false,
    };
}

/** A cluster with k0s's default components, whose images come from a bundle. */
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

/**
 * The default cluster as most users upgrade it: no tool copies images, and k0s imports none when it restarts. The lab
 * has no registry, so the nodes get each version's images in advance, which is a pull that takes no time.
 */
export async function preloadedCluster(firstK0s: K0sBinary): Promise<BenchCluster> {
    const firstBundle = await bundleOf(firstK0s);
    return {
        ...(await defaultCluster()),
        title: "preloaded cluster",
        boot: (machine) => addMachine(machine).then(() => placeImage(machine, firstBundle)),
        releaseOf: (k0s) => Promise.resolve({ k0s, files: {} }),
        async prepareUpgrade(k0s) {
            const [bundle, copy] = [await bundleOf(k0s), "/var/lib/k0s/preload.tar"];
            for (const machine of [...MACHINES.controllers, ...MACHINES.workers]) {
                await upload(machine, bundle, copy);
                await runOn(machine, `k0s ctr images import ${copy} && rm -f ${copy} /var/lib/k0s/images/*.tar`);
            }
        },
    };
}

/** Boots a machine with an image archive that k0s imports when it starts. */
export async function bootWithImage(machine: Machine, image: string): Promise<void> {
    await bootMachine(machine);
    await placeImage(machine, image);
}

/** Calls `action` with an empty lab and a temporary folder. Afterwards deletes all lab machines and image bundles. */
export async function withLab<T>(action: (folder: string) => Promise<T>): Promise<T> {
    await destroyLab();
    return withTempFolder(action).finally(() => destroyLab().then(removeBundles));
}

/** Replaces all lab machines with blank ones, and runs load balancers for the Kubernetes and k0s APIs during `action`. */
export async function onBlankMachines<T>({ layout, boot }: BenchCluster, action: () => Promise<T>): Promise<T> {
    const { controllers, workers } = layout;
    await destroyLab();
    for (const machine of [...controllers, ...workers]) await boot(machine);
    // `GATEWAY` is this host's address on the machines' network.
    const balancePort = (port: number) =>
        startBalancer({ host: GATEWAY, port }, () => controllers.map(({ address }) => ({ host: address, port })));
    const balancers = await Promise.all([6443, 9443].map(balancePort));
    return action().finally(() => Promise.all(balancers.map((balancer) => balancer.close())));
}
