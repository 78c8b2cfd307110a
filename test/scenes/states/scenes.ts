import type { Resource } from "@pulumi/pulumi";
import type { PulumiFn } from "@pulumi/pulumi/automation";
import {
    type ConnectionArgs,
    type DrainArgs,
    type MaintenanceArgs,
    MkeControllerNode,
    MkeControlPlane,
    MkeJoinToken,
    MkeWorkerNode,
    MkeWorkerPool,
} from "pulumi-mke";
import { Cluster, type ClusterComponentArgs } from "../../../sdk/plugin/cluster";
import { manifestPath, namespaces } from "../../world/engine/stack-files";
import { K0S_VERSION, type Simulation, startSimulation } from "../../world/sim";
import { publishRelease } from "../../world/sim/release";
import { RemoteCluster } from "../e2e/remote-cluster";

/** Machines of every scene, by their names in the simulation; c1 is the first controller. */
export const MACHINES = { c1: "10.77.0.11", c2: "10.77.0.12", c3: "10.77.0.13", w1: "10.77.0.21" } as const;
export type Machine = keyof typeof MACHINES;

/** Where kubelets reach the API, whichever controllers there are. */
const BALANCER = "10.77.0.1";
const SPEED = 30;
const K0S_CONFIG = { spec: { api: { externalAddress: BALANCER } } } as const;
const UPGRADE_TARGET = "v1.36.4+k0s.0";

type Moved = Readonly<Partial<Record<Machine, Machine>>>;

export interface StateScenario {
    /** Resources of its program, by the machine they are for. */
    readonly controllers: readonly Machine[];
    readonly workers: readonly Machine[];
    /** Machines on which `install-service` fails, so that their add never ends. */
    readonly half: readonly Machine[];
    /** Machines on which somebody stopped k0s before a refresh. */
    readonly stopped: readonly Machine[];
    /** `status` of each resource in the recorded state. */
    readonly status: Readonly<Partial<Record<Machine, string>>>;
    /** Declares the nodes through components: host lists with all defaults, host records with the components' options, or `mke.Cluster`. */
    readonly components?: "lists" | "records" | "plugin";
    /** By key: the machine that a first run gave the node. Its delete is pending in the recorded state. */
    readonly predecessors?: Moved;
    /** The pool's only worker in a first run, under its own key. It is still in the recorded state. */
    readonly droppedWorker?: Machine;
    /** Gives every node except c1 the inputs in `CUSTOM`. */
    readonly isCustomized?: true;
    /** The control plane component creates the cluster on blank machines. */
    readonly isBootstrapped?: true;
    /** The `k0s.version` that the components upgrade to, after a first run with the simulation's default version. */
    readonly upgradesTo?: string;
    /** Only the control plane has that version, and no node has the input `upgrade`. */
    readonly hasFollower?: true;
    /** Runs the upgrade for the workers first, which defer, and then for the controllers only. */
    readonly defersWorkers?: true;
    /** The pool's maintenance, which a second run adds. */
    readonly maintenance?: MaintenanceArgs | undefined;
    /** The host script that fails on w1 in the second run. */
    readonly failsAt?: string;
    /** The program has an `MkeJoinToken` with the name `token`. */
    readonly hasJoinToken?: true;
    /** The control plane's `files` are `MANIFEST_FILES`. */
    readonly hasManifests?: boolean;
    /** The control plane declares `ANNOTATION`, for which the Node c1 had another value. */
    readonly hasAnnotation?: boolean;
    /** The pool's drain settings. */
    readonly drain?: DrainArgs;
    /** A Deployment with two replicas on the old worker. Its image is missing on w1 until the state is recorded. */
    readonly application?: string;
    /** The pool's limit, in place of 25 %. */
    readonly maxUnavailable?: number;
    /** A second run has given the control plane `WORKER_SETTING`, and has restarted no kubelet for it. */
    readonly hasUnloadedSetting?: true;
    /** The pool's `restartTriggers`. No recorded program has any. */
    readonly restartTriggers?: readonly string[];
    /** The last release that could leave this state. */
    readonly lastRelease?: string;
}

export const WORKER_SETTING = { spec: { workerProfiles: [{ name: "default", values: { maxPods: 200 } }] } };

export const CUSTOM = {
    files: { "/etc/example/agent.conf": { content: "level = 1\n" } },
    environment: { HTTPS_PROXY: "http://proxy.example:3128", NO_PROXY: "10.0.0.0/8" },
    hooks: {
        beforeAdd: ["echo before add"],
        afterAdd: ["echo after add"],
        beforeRemove: ["echo before remove"],
        afterRemove: ["echo after remove"],
    },
} as const;

/** The first is on c1 before its entry; the second is created by its entry. */
export const ADOPTED_MANIFEST = manifestPath("platform/shop");
export const CREATED_MANIFEST = manifestPath("platform/tools");
export const MANIFEST_FILES = {
    [ADOPTED_MANIFEST]: { content: namespaces("shop") },
    [CREATED_MANIFEST]: { content: namespaces("tools") },
};

export const ANNOTATION = { key: "example.com/team", former: "ops", declared: "platform" } as const;

const JOINED = {
    controllers: ["c1", "c2", "c3"],
    workers: ["w1"],
    half: [],
    stopped: [],
    status: { c1: "ready", c2: "ready", c3: "ready", w1: "ready" },
} as const;

/** The old worker, on the machine c3, stays because the pod that was evicted from it does not start on w1. */
const REFUSED = {
    controllers: ["c1"],
    workers: ["w1"],
    components: "records",
    drain: { timeout: 20 },
    application: "web",
    half: [],
    stopped: [],
    status: { c1: "ready", w1: "ready" },
} as const;

/**
 * What is recorded of each release. Never change a scene of a release that was recorded: its program must stay what it was,
 * apart from the changelog's upgrade steps. Add another one instead.
 */
export const SCENES = {
    joined: JOINED,
    "component-lists": { ...JOINED, components: "lists" },
    "component-records": { ...JOINED, components: "records" },
    // The recorded control plane also had `defaults: "v1"`, as did that of "join-token".
    "defaults-v1": { ...JOINED, components: "records", lastRelease: "0.16.0" },
    // The recorded pool also had `drain: { protection: "standard", deleteLocalData: "recreate", onFailure: "fail" }`.
    "retired-inputs": {
        ...JOINED,
        components: "records",
        maxUnavailable: 2,
        lastRelease: "0.15.0",
    },
    "unloaded-setting": { ...JOINED, components: "records", hasUnloadedSetting: true, lastRelease: "0.15.0" },
    "join-token": {
        ...JOINED,
        components: "records",
        drain: { rules: [{ volumes: "move" }] },
        hasJoinToken: true,
    },
    customized: { ...JOINED, isCustomized: true },
    manifests: { ...JOINED, components: "records", hasManifests: true },
    annotated: { ...JOINED, components: "records", hasAnnotation: true },
    bootstrapped: { ...JOINED, components: "records", isBootstrapped: true },
    upgraded: { ...JOINED, components: "records", upgradesTo: UPGRADE_TARGET },
    "upgrade-deferred": {
        ...JOINED,
        components: "records",
        upgradesTo: UPGRADE_TARGET,
        defersWorkers: true,
        status: { ...JOINED.status, w1: "degraded" },
    },
    "upgrade-failed": {
        ...JOINED,
        components: "records",
        upgradesTo: UPGRADE_TARGET,
        failsAt: "swap-binary",
        status: { ...JOINED.status, w1: "degraded" },
    },
    "follower-failed": {
        ...JOINED,
        components: "records",
        upgradesTo: UPGRADE_TARGET,
        hasFollower: true,
        failsAt: "swap-binary",
        status: { ...JOINED.status, w1: "degraded" },
    },
    "maintenance-failed": {
        ...JOINED,
        components: "records",
        maintenance: { id: "2027-01", commands: ["touch /etc/patched"], reboot: "always" },
        failsAt: "reboot",
        status: { ...JOINED.status, w1: "degraded" },
    },
    "plugin-cluster": { ...JOINED, components: "plugin" },
    "replacement-failed": {
        controllers: ["c1", "c2"],
        workers: [],
        components: "records",
        predecessors: { c2: "c3" },
        half: ["c2"],
        stopped: [],
        status: { c1: "ready", c2: "joining" },
    },
    "replacement-refused": { ...REFUSED, predecessors: { w1: "c3" } },
    "new-key-refused": { ...REFUSED, droppedWorker: "c3" },
    degraded: {
        controllers: ["c1"],
        workers: ["w1"],
        half: [],
        stopped: ["w1"],
        status: { c1: "ready", w1: "degraded" },
    },
    joining: {
        controllers: ["c1", "c2"],
        workers: ["w1"],
        half: ["c2", "w1"],
        stopped: [],
        status: { c1: "ready", c2: "joining", w1: "joining" },
    },
} as const satisfies Readonly<Record<string, StateScenario>>;

export type SceneName = keyof typeof SCENES;

/** Name of the resource that manages a machine in this scene. */
export function resourceOf({ components }: StateScenario, machine: string): string {
    if (components === undefined) return machine;
    const key = components === "lists" ? MACHINES[machine as Machine] : machine;
    return `${components === "plugin" ? "prod-" : ""}${machine.startsWith("c") ? "controller" : "worker"}-${key}`;
}

/** Names of the resources in the recorded state that the next `up` deletes. */
export function pendingDeletesOf(scene: StateScenario): string[] {
    const replaced = Object.keys(scene.predecessors ?? {}).map((machine) => resourceOf(scene, machine));
    return scene.droppedWorker === undefined ? replaced : [...replaced, `worker-${scene.droppedWorker}`];
}

/** Blank machines; `machineIds`: those they had when the state was recorded. */
export async function startMachines(
    machineIds: Readonly<Partial<Record<string, string>>> = {},
    speed = SPEED,
): Promise<Simulation> {
    const sim = await startSimulation({ speed });
    for (const [name, address] of Object.entries(MACHINES)) {
        const machineId = machineIds[name];
        sim.addHost(name, { address, ...(machineId !== undefined && { machineId }) });
    }
    for (const version of [K0S_VERSION, UPGRADE_TARGET]) publishRelease(sim, version);
    sim.addLoadBalancer(BALANCER, ["c1", "c2", "c3"]);
    return sim;
}

/** Creates the cluster on c1 without pulumi-mke. */
export function startCluster(sim: Simulation, flags: readonly string[] = []): void {
    sim.bootstrapController("c1", K0S_CONFIG, { flags });
}

/** The cluster in all the ways that a program can say it. */
const CLUSTERS = {
    recorded: (hosts: readonly string[], connection: ConnectionArgs) => ({
        controllers: hosts.map((host) => ({ host, connection })),
    }),
    short: (controllers: readonly string[], connection: ConnectionArgs) => ({ controllers, connection }),
} as const;

/**
 * The program that the state was made with, or one that says the same in fewer words. The others depend on c1, which so is adopted
 * first and goes last.
 */
export function programOf(scene: StateScenario, connection: ConnectionArgs, form?: Form): PulumiFn {
    if (scene.components === "plugin")
        return async () => {
            new RemoteCluster(clusterArgs(scene, connection));
        };
    return () => Promise.resolve(void declareNodes(scene, connection, form));
}

export type Form = keyof typeof CLUSTERS;

export function formsOf({ components }: StateScenario): readonly Form[] {
    return components === undefined ? ["recorded", "short"] : ["recorded"];
}

export function declareNodes(scene: StateScenario, connection: ConnectionArgs, form: Form = "recorded"): Resource[] {
    if (scene.components === "plugin") return new Cluster("prod", clusterArgs(scene, connection), {}).nodes;
    if (scene.components !== undefined) return declareComponents(scene, connection);
    const { controllers, workers, isCustomized = false } = scene;
    const hosts = (["c1", "c2", "c3"] as const).map((name) => MACHINES[name]);
    const common = (name: Machine) => ({
        host: MACHINES[name],
        connection,
        cluster: CLUSTERS[form](hosts, connection),
        preflight: { os: false, minDiskMiB: false as const },
        timeouts: { connect: 60 },
        ...(isCustomized && name !== "c1" && CUSTOM),
    });
    const first = new MkeControllerNode("c1", { ...common("c1"), onLastController: "reset" });
    const options = { dependsOn: first };
    return [
        first,
        ...controllers
            .filter((other) => other !== "c1")
            .map((name) => new MkeControllerNode(name, { ...common(name), installFlags: ["--debug"] }, options)),
        ...workers.map(
            (name) =>
                new MkeWorkerNode(name, { ...common(name), labels: { zone: "a" }, drain: { timeout: 60 } }, options),
        ),
    ];
}

function clusterArgs({ controllers, workers }: StateScenario, connection: ConnectionArgs): ClusterComponentArgs {
    const common = (names: readonly Machine[]) => ({
        hosts: Object.fromEntries(names.map((name) => [name, { host: MACHINES[name], triggers: ["attachment"] }])),
        preflight: { os: false, minDiskMiB: false as const },
        strategy: "in-place" as const,
    });
    return {
        connection,
        controlPlane: { ...common(controllers), onDestroy: "reset", cluster: { minControllers: 2 } },
        pools: { worker: { ...common(workers), maxUnavailable: 1 } },
    };
}

export function declareComponents(scene: StateScenario, connection: ConnectionArgs, moved: Moved = {}): Resource[] {
    const { controllers, workers, components, isBootstrapped = false, upgradesTo, hasFollower = false } = scene;
    const isRecords = components === "records";
    const version = upgradesTo !== undefined && { k0s: { version: upgradesTo } };
    const common = (names: readonly Machine[]) => ({
        hosts: isRecords
            ? Object.fromEntries(names.map((name) => [name, MACHINES[moved[name] ?? name]]))
            : names.map((name) => MACHINES[name]),
        connection,
        preflight: { os: false, minDiskMiB: false as const },
        ...(version && !hasFollower && { upgrade: "in-place" as const }),
    });
    const { cluster, nodes } = new MkeControlPlane("controller", {
        ...common(controllers),
        ...version,
        ...(scene.hasManifests === true && { files: MANIFEST_FILES }),
        ...(scene.hasAnnotation === true && { annotations: { [ANNOTATION.key]: ANNOTATION.declared } }),
        ...(scene.hasUnloadedSetting && { k0sConfig: WORKER_SETTING }),
        ...(isRecords && { strategy: "in-place", onDestroy: "reset" }),
        ...(isBootstrapped && { bootstrap: true, k0s: { version: K0S_VERSION }, k0sConfig: K0S_CONFIG }),
    });
    const pool = new MkeWorkerPool("worker", {
        ...common(workers),
        ...(!hasFollower && version),
        cluster,
        ...(isRecords && { maxUnavailable: scene.maxUnavailable ?? "25%" }),
        ...(scene.restartTriggers && { restartTriggers: scene.restartTriggers }),
        ...(scene.drain && { drain: scene.drain }),
        ...(scene.maintenance && { maintenance: scene.maintenance }),
    });
    // A recorded token that expires would be replaced some day.
    const tokenArgs = { cluster, expiresAfter: false, labels: { pool: "spot" } } as const;
    const tokens = scene.hasJoinToken ? [new MkeJoinToken("token", tokenArgs)] : [];
    return [...Object.values(nodes), ...Object.values(pool.nodes), ...tokens];
}
