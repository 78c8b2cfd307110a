/** Pulumi programs that create a whole cluster on blank machines, which have no k0s installed. */
import { execFileSync } from "node:child_process";
import { delimiter } from "node:path";
import type { PulumiFn } from "@pulumi/pulumi/automation";
import {
    type K0sConfig,
    MkeControlPlane,
    type MkeControlPlaneArgs,
    MkeWorkerPool,
    type MkeWorkerPoolArgs,
} from "pulumi-mke";
import { parseDocument } from "yaml";
import {
    CONTROLLER_FLAGS,
    GATEWAY,
    labKey,
    type Machine,
    PREFLIGHT,
    readLabFile,
    withComponents,
    WORKER_FLAGS,
} from "./machines";

/** The machines of a cluster. */
export interface Layout {
    readonly controllers: readonly [Machine, ...Machine[]];
    readonly workers: readonly Machine[];
    /** There is no external address, so a bootstrap enables node-local load balancing. */
    readonly nodeLocal?: boolean;
    /** Another machine in the same position replaces the node. By default, hosts are keyed by name. */
    readonly isKeyedByPosition?: boolean;
}

export interface K0sBinary {
    readonly localPath: string;
    readonly version: string;
}

type BinaryVariable = "K0S_BINARY" | "K0S_UPGRADE_BINARY";

/** The first binary that this environment variable names, if it is set. */
export function binaryIn(variable: BinaryVariable): K0sBinary | undefined {
    return binariesIn(variable)[0];
}

export function binariesIn(variable: BinaryVariable): K0sBinary[] {
    return process.env[variable]?.split(delimiter).map(binaryAt) ?? [];
}

export function binaryAt(path: string): K0sBinary {
    const localPath = withComponents(path);
    return { localPath, version: execFileSync(localPath, ["version"], { encoding: "utf8" }).trim() };
}

/**
 * Returns the lab's k0s.yaml without the addresses of a single host. Nodes reach the API through the load balancer at
 * `GATEWAY`, or with `nodeLocal` through proxy.go, which stands in for the Envoy of node-local load balancing.
 */
export async function clusterConfig(nodeLocal = false): Promise<K0sConfig> {
    const config = parseDocument(await readLabFile("k0s.yaml"));
    config.setIn(["spec", "api"], config.createNode({ externalAddress: GATEWAY, sans: [GATEWAY] }));
    if (nodeLocal) {
        config.deleteIn(["spec", "api"]);
        const image = config.createNode({ image: "docker.io/library/lab-proxy", version: "1" });
        config.setIn(["spec", "network", "nodeLocalLoadBalancing", "envoyProxy", "image"], image);
    }
    config.deleteIn(["spec", "storage"]);
    return config.toJS() as K0sConfig;
}

/** The inputs and names of the two components. */
export interface Components {
    readonly controlPlane: Partial<MkeControlPlaneArgs> & Pick<MkeControlPlaneArgs, "hosts">;
    readonly pool: Partial<MkeWorkerPoolArgs> & Pick<MkeWorkerPoolArgs, "hosts">;
    readonly controlPlaneName?: string;
    readonly poolName?: string;
}

/** A program with a control plane that bootstraps, and a pool. The given inputs override the lab's defaults. */
export function bootstrapProgram(k0s: K0sBinary, components: Components, nodeLocal = false): PulumiFn {
    const { controlPlane, pool, controlPlaneName = "cp", poolName = "pool" } = components;
    return async () => {
        const shared = { k0s, connection: { user: "root", privateKey: await labKey() }, preflight: PREFLIGHT };
        const { cluster } = new MkeControlPlane(controlPlaneName, {
            ...shared,
            bootstrap: true,
            k0sConfig: await clusterConfig(nodeLocal),
            installFlags: CONTROLLER_FLAGS,
            ...controlPlane,
        });
        new MkeWorkerPool(poolName, { ...shared, cluster, installFlags: WORKER_FLAGS, ...pool });
    };
}

/** A program that bootstraps these machines, and upgrades them if `k0s` changes. */
export function clusterProgram(
    { controllers, workers, nodeLocal, isKeyedByPosition = false }: Layout,
    k0s: K0sBinary,
    { backup = {}, ...inputs }: Pick<MkeControlPlaneArgs, "onUnreachable" | "timeouts" | "hooks" | "backup"> = {},
): PulumiFn {
    const hostsOf = (machines: readonly Machine[]): Record<string, string> =>
        Object.fromEntries(
            machines.map(({ name, address }, index) => [isKeyedByPosition ? `n${index + 1}` : name, address]),
        );
    const shared = { ...inputs, upgrade: "in-place" } as const;
    const controlPlane = { ...shared, hosts: hostsOf(controllers), backup, onDestroy: "reset" } as const;
    const pool = { ...shared, hosts: hostsOf(workers), labels: { zone: "a" } };
    return bootstrapProgram(k0s, { controlPlane, pool }, nodeLocal);
}
