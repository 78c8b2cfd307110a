/**
 * Declares the "default cluster", which has the components that `bootstrap: true` enables by default: kube-proxy,
 * kube-router, CoreDNS, konnectivity and node-local load balancing. Other lab clusters disable most of them.
 */
import { rm } from "node:fs/promises";
import { join } from "node:path";
import type { PulumiFn } from "@pulumi/pulumi/automation";
import {
    type FileArgs,
    type K0sConfig,
    MkeControlPlane,
    type MkeControlPlaneArgs,
    MkeWorkerPool,
    type MkeWorkerPoolArgs,
} from "pulumi-mke";
import { parseDocument } from "yaml";
import type { K0sBinary } from "./from-blank";
import {
    bootMachine,
    buildBundle,
    GATEWAY,
    LAB_DIR,
    labKey,
    type Machine,
    PREFLIGHT,
    readLabFile,
    runOn,
    WORKER_FLAGS,
} from "./machines";

/** The directory for image bundles. */
export const BUNDLES = join(LAB_DIR, "bundles");

/** The node-local load balancer whose image bundle.sh builds, and the settings that select it. */
export const NODE_BALANCER =
    (process.env["ENVOY_BINARY"] ?? "") === ""
        ? { image: "traefik", settings: { type: "Traefik", traefik: { imagePullPolicy: "Never" } } }
        : { image: "envoy-distroless", settings: { envoyProxy: { imagePullPolicy: "Never" } } };

/** The install flags of the controllers. */
export const DEFAULT_FLAGS = [...WORKER_FLAGS, "--disable-components=metrics-server,update-prober"];

/** Six controllers that also run pods overload two cores, and requests then time out. */
export const WITHOUT_PODS = {
    role: "controller",
    files: {},
    installFlags: DEFAULT_FLAGS.filter((flag) => !flag.startsWith("--profile")),
} as const;

function coreDnsPatch(container: object) {
    const spec = { template: { spec: { containers: [{ name: "coredns", ...container }] } } };
    return {
        target: { kind: "Deployment", name: "coredns" },
        patch: { type: "StrategicMergePatch", content: JSON.stringify({ spec }) },
    };
}

/** The patch in docs/networking.md. Without it, an evicted CoreDNS exits before kube-proxy has removed its endpoint. */
const GRACEFUL_COREDNS = coreDnsPatch({ lifecycle: { preStop: { sleep: { seconds: 8 } } } });

/**
 * k0s gives these probes 1 s. All machines share the same cores, so while new controllers join, both replicas miss
 * that limit together, and their kubelets restart them.
 */
const PATIENT_PROBES = coreDnsPatch({ livenessProbe: { timeoutSeconds: 10 }, readinessProbe: { timeoutSeconds: 10 } });

/** A k0s binary, and the `files` input that uploads the container images of its components. */
export interface Release {
    readonly k0s: K0sBinary;
    readonly files: Readonly<Record<string, FileArgs>>;
}

export interface DefaultCluster {
    /** Keyed by position, so another machine in the same position replaces the node. */
    readonly controllers: readonly [Machine, ...Machine[]];
    readonly workers: readonly Machine[];
    readonly release: Release;
    /** These override the inputs of the components. */
    readonly controlPlane?: Partial<MkeControlPlaneArgs>;
    readonly pool?: Partial<MkeWorkerPoolArgs>;
}

/** Boots a blank machine for a default cluster. */
export async function addMachine(machine: Machine): Promise<void> {
    await bootMachine(machine);
    await prepareMachine(machine);
}

export const USE_LAB_DNS = `rm -f /etc/resolv.conf && echo 'nameserver ${GATEWAY}' > /etc/resolv.conf`;

/**
 * Removes the lab's CNI configuration, which would make Nodes Ready before kube-router runs, and keeps DNS queries in
 * the lab.
 */
export const DEFAULT_MACHINE_SETUP = `rm -f /etc/cni/net.d/10-lab.conflist && ${USE_LAB_DNS}`;

export async function prepareMachine(machine: Machine): Promise<void> {
    await runOn(machine, DEFAULT_MACHINE_SETUP);
}

/** Builds the image bundle of a k0s binary, without the omitted images, and returns its path. */
export async function bundleOf(k0s: K0sBinary, ...omitted: string[]): Promise<string> {
    const path = join(BUNDLES, `${[k0s.version, ...omitted].join("-no-")}.tar`);
    await buildBundle(k0s.localPath, path, omitted);
    return path;
}

/** Builds one bundle with the images of all these binaries. On a node, it stands in for their registries. */
export async function bundleOfAll(binaries: readonly K0sBinary[]): Promise<string> {
    const path = join(BUNDLES, "all.tar");
    await buildBundle(binaries.map(({ localPath }) => localPath).join(":"), path, []);
    return path;
}

export async function releaseOf(k0s: K0sBinary, ...omitted: string[]): Promise<Release> {
    const source = await bundleOf(k0s, ...omitted);
    return { k0s, files: { "/var/lib/k0s/images/bundle.tar": { source } } };
}

export function removeBundles(): Promise<void> {
    return rm(BUNDLES, { recursive: true, force: true });
}

/** Returns the Pulumi program. Its stack output `drift` has the drift of the control plane and of the pool. */
export function defaultProgram({ controllers, workers, release, ...overrides }: DefaultCluster): PulumiFn {
    return async () => {
        const shared = {
            ...release,
            upgrade: "in-place",
            connection: { user: "root", privateKey: await labKey() },
            preflight: PREFLIGHT,
        } as const;
        const controlPlane = new MkeControlPlane("cp", {
            ...shared,
            hosts: Object.fromEntries(controllers.map(({ address }, index) => [`n${index + 1}`, address])),
            bootstrap: true,
            k0sConfig: await defaultConfig(),
            installFlags: DEFAULT_FLAGS,
            ...overrides.controlPlane,
        });
        const { drift } = new MkeWorkerPool("pool", {
            ...shared,
            cluster: controlPlane.cluster,
            hosts: Object.fromEntries(workers.map(({ name, address }) => [name, address])),
            installFlags: WORKER_FLAGS,
            maxUnavailable: 1,
            ...overrides.pool,
        });
        return { drift: [controlPlane.drift, drift] };
    };
}

/**
 * The defaults of k0s, except that no image is pulled, Traefik replaces Envoy unless ENVOY_BINARY is set,
 * kube-proxy keeps the host's conntrack limit, and CoreDNS exits gracefully and has longer probe timeouts.
 */
export async function offlineConfig(
    { nodeLocal }: { readonly nodeLocal: boolean },
    externalAddress?: string,
): Promise<K0sConfig> {
    const config = parseDocument(await readLabFile("k0s.yaml"));
    config.deleteIn(["spec", "api"]);
    config.deleteIn(["spec", "storage"]);
    config.setIn(["spec", "images"], { default_pull_policy: "Never" });
    config.setIn(["spec", "network"], {
        coreDNS: { patches: [GRACEFUL_COREDNS, PATIENT_PROBES] },
        kubeProxy: { conntrack: { maxPerCore: 0 } },
        nodeLocalLoadBalancing: { enabled: nodeLocal, ...NODE_BALANCER.settings },
    });
    if (externalAddress !== undefined) config.setIn(["spec", "api"], { externalAddress });
    return config.toJS() as K0sConfig;
}

/** Returns `offlineConfig` with the external address, or else with node-local load balancing. */
export function defaultConfig(externalAddress?: string): Promise<K0sConfig> {
    return offlineConfig({ nodeLocal: externalAddress === undefined }, externalAddress);
}

/** Runs a step, prints its duration, and returns the duration in seconds. */
export async function timed(step: string, action: () => Promise<unknown>): Promise<number> {
    const start = performance.now();
    await action();
    const seconds = (performance.now() - start) / 1000;
    console.log(`lab: ${step} took ${seconds.toFixed(0)} s`);
    return seconds;
}
