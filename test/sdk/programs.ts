/** Programs as people write them: the compiler is the test, and each `@ts-expect-error` one that it must not accept. */
import type { Output } from "@pulumi/pulumi";
import type {
    BackupInputs,
    K0sConfig,
    K0sConfigPatch,
    LockInputs,
    MkeControllerNodeArgs,
    MkeInputs,
    MkeNode,
    RegistryInputs,
} from "../../sdk";
import {
    getCluster,
    getClusterOutput,
    getKubeconfigOutput,
    MkeControllerNode,
    MkeControlPlane,
    MkeWorkerNode,
    MkeWorkerPool,
} from "../../sdk";

interface Settings {
    spec: { api: { sans: string[] } };
}

const config: K0sConfig = {
    spec: {
        api: { sans: ["api.example.com"], extraArgs: { "audit-log-maxage": "30" } },
        storage: { etcd: { extraArgs: { "quota-backend-bytes": "8589934592" } } },
        workerProfiles: [{ name: "large", values: { maxPods: 250 } }],
        // @ts-expect-error -- a number is no address
        network: { podCIDR: 10 },
    },
};

export const patches: K0sConfigPatch[] = [
    config,
    { spec: { controllerManager: { extraArgs: { "misspelt-flag": null } }, scheduler: null } },
    { spec: { api: Promise.resolve({ sans: null }), network: { kubeProxy: { mode: null } } } },
    { spec: { workerProfiles: [{ name: "old", $patch: "delete" }] } },
    // @ts-expect-error -- a number is no address
    { spec: { network: { podCIDR: 10 } } },
    // @ts-expect-error -- null removes a field, not an entry of a list
    { spec: { api: { sans: [null] } } },
];

export function program(settings: Settings): MkeNode[] {
    const taints = ["dedicated=db:NoSchedule"] as const;
    const controllers = [{ host: "10.0.0.11" }] as const;
    const args: MkeControllerNodeArgs = { host: "10.0.0.12", cluster: { controllers } };
    args.taints = taints;
    args.labels = Object.freeze({ zone: "a" });
    args.k0sConfig = settings;
    args.k0sConfig = config;
    const c2 = new MkeControllerNode("c2", args);
    const w1 = new MkeWorkerNode("w1", { host: "10.0.0.21", cluster: c2.cluster, connection: c2.connection });
    const w2 = new MkeWorkerNode("w2", {
        host: "10.0.0.22",
        cluster: w1.cluster,
        drain: w1.drain,
        taints: w1.taints,
        labels: w1.labels,
        installFlags: w1.installFlags,
        timeouts: w1.timeouts,
        preflight: w1.preflight,
        k0s: w1.k0s,
        triggers: w1.triggers,
    });
    const hosts: Output<readonly string[]> = w1.controllers;
    const cluster = { controllers: ["10.0.0.11", { host: w1.host }, w2.host], connection: c2.connection };
    new MkeWorkerNode("w3", { host: "10.0.0.23", cluster });
    new MkeWorkerNode("w4", { host: "10.0.0.24", cluster: { controllers: hosts, connection: c2.connection } });
    // @ts-expect-error -- a list of controllers has addresses
    new MkeWorkerNode("w5", { host: "10.0.0.25", cluster: { controllers: [{ connection: c2.connection }] } });
    return [c2, w1, w2];
}

export function components(): Output<string> {
    const hosts = ["10.0.0.11", "10.0.0.12"] as const;
    const { cluster, nodes, kubeconfig } = new MkeControlPlane("c", { hosts, role: "controller", k0sConfig: config });
    const first: MkeControllerNode | undefined = nodes["10.0.0.11"];
    new MkeWorkerPool("w", { cluster, hosts: { a: "10.0.0.21", b: { taints: ["dedicated=db:NoSchedule"] } } });
    // @ts-expect-error -- nodes of a pool are of one cluster
    new MkeWorkerPool("x", { cluster, hosts: { a: { host: "10.0.0.22", cluster } } });
    // @ts-expect-error -- the last one is said by onDestroy
    new MkeControlPlane("d", { hosts, onLastController: "reset" });
    return first?.nodeName ?? kubeconfig;
}

export type Named = readonly [BackupInputs, LockInputs, MkeInputs, RegistryInputs];

export async function functions(node: MkeNode): Promise<readonly (string | Output<string>)[]> {
    const { cluster, connection } = node;
    const text: Output<string> = getKubeconfigOutput({ cluster, connection, user: "deployer", groups: ["deployers"] });
    const id: Output<string> = getClusterOutput({ cluster }).id;
    const { ghosts } = await getCluster({
        cluster: { controllers: [{ host: "10.0.0.11" }] },
        connection: { user: "ops" },
    });
    const perhaps = await getCluster({ cluster: { controllers: [{ host: "10.0.0.11" }] }, optional: true });
    // @ts-expect-error -- what is optional may be missing
    return [...ghosts.map((ghost) => ghost.id), perhaps.id, text, id];
}
