/** The applications that `--mode operator` draws, and their random traits. */
import {
    type App,
    type AppOptions,
    ARGO_WORKFLOW,
    CLOUDNATIVE_PG,
    HOSTNAME,
    SPARK_APPLICATION,
    TEKTON_TASK,
    VIRTUAL_MACHINE,
} from "../../sim";
import type { Applications } from "../../sim/apps/applications";
import type { TrialRandom } from "../random";

/**
 * The label of the workers that the provider manages. Applications select it to stay off an autoscaler's Nodes, whose
 * termination must not be blamed on the provider.
 */
export const MANAGED = { tier: "managed" };
/** Only the first worker has this label. Software sets it, so its loss stops no removal (safety.md 43). */
export const GPU = { "nvidia.com/gpu.present": "true" };

type Traits = Omit<AppOptions, "name">;

const LOCAL_VOLUMES = ["local", "localByName", "localCsi", "topolvm"] as const;
const BUDGET = { maxUnavailable: 1 };

/** Most pods stop quickly. The two slow shutdowns outlast the default `drain.timeout`, and the last ignores SIGTERM. */
const SHUTDOWNS: readonly Traits[] = [
    ...Array<Traits>(6).fill({}),
    { graceSeconds: 7200, shutdownSeconds: 420 },
    { graceSeconds: 330, shutdownSeconds: 330 },
];

export const CUSTOM_OWNERS: readonly Traits[] = [true, false].map((hasScale) => ({
    kind: "Custom",
    owner: { apiVersion: "example.com/v1", kind: hasScale ? "ScalableSet" : "PodSet", hasScale },
    readiness: "probe",
}));

const STATEFUL_OWNERS: readonly Traits[] = [
    { kind: "StatefulSet" },
    { kind: "StatefulSet", ordered: true },
    ...CUSTOM_OWNERS,
];

const CONTROL_PLANE_ROLE = "node-role.kubernetes.io/control-plane";
const RUN_ONCE_OWNERS = [ARGO_WORKFLOW, TEKTON_TASK, SPARK_APPLICATION];

/** Deploys a random selection of applications. `workers` names the initial workers. */
export function deployApplications(apps: Applications, random: TrialRandom, workers: readonly string[]): void {
    const add = (options: AppOptions): App => apps.add({ nodeSelector: MANAGED, ...options });
    const drawShutdown = (): Traits => random.pick(SHUTDOWNS);
    const replicas = workers.length;

    if (random.step()) add({ name: "web", replicas: 2, startSeconds: 30, antiAffinity: true, ...drawShutdown() });
    if (random.step()) {
        const volume = random.pick(["zonal", "zonal", "network"] as const);
        add({ name: "queue", replicas, startSeconds: 15, volume, ...random.pick(STATEFUL_OWNERS), ...drawShutdown() });
    }
    if (random.step(0.35)) add({ name: "api", replicas: 3, cpu: 0.5, startSeconds: 10, budget: BUDGET });
    if (random.step(0.35)) add({ name: "spread", replicas: 2 * replicas, spread: HOSTNAME });
    if (random.step(0.15)) add({ name: "postgres", kind: "StatefulSet", volume: random.pick(LOCAL_VOLUMES) });
    // No pod uses the volume of "archive", which stays Bound.
    if (random.step(0.1)) add({ name: "archive", kind: "StatefulSet", volume: random.pick(LOCAL_VOLUMES) }).scale(0);
    if (random.step(0.4)) drawDatabase(random, workers).forEach(add);
    if (random.step(0.35))
        add({ name: "storage", replicas, volume: "hostPath", antiAffinity: true, budget: BUDGET, ...drawShutdown() });
    if (random.step(0.35)) add({ name: "logs", kind: "DaemonSet", startSeconds: 20 });
    if (random.step(0.2)) add({ name: "gpu-driver", kind: "DaemonSet", nodeSelector: GPU });
    if (random.step(0.2))
        for (const worker of workers) add({ name: `vm-${worker}`, ...VIRTUAL_MACHINE, on: [worker], startSeconds: 60 });
    if (random.step(0.25)) add({ name: "batch", ...random.pick(RUN_ONCE_OWNERS), replicas: 2 });
    if (random.step(0.2)) add({ name: "elected", replicas: 2, hasStandby: true, readiness: "probe" });
    if (random.step(0.2)) add({ name: "cache", replicas: 2, volume: "ephemeral" });
    if (random.step(0.15)) {
        // This volume loses its pod and its claim, and becomes Released.
        const app = add({ name: "released", kind: "StatefulSet", volume: "local", reclaimPolicy: "Retain" });
        app.scale(0);
        app.claims.requestDeletion("data-released-0");
    }
    if (random.step(0.2)) add({ name: "crowded", replicas: replicas + 1, antiAffinity: true });
    if (random.step(0.35))
        add({ name: "dashboard", nodeSelector: { [CONTROL_PLANE_ROLE]: "true" }, tolerates: [CONTROL_PLANE_ROLE] });
}

/** Returns a database with one replica on the local disk of each worker. */
function drawDatabase(random: TrialRandom, workers: readonly string[]): AppOptions[] {
    const shared: Traits = {
        startSeconds: 20,
        readiness: "probe",
        volume: random.pick(LOCAL_VOLUMES),
        ...random.pick(SHUTDOWNS),
    };
    if (random.chance(0.2)) {
        const parent = { apiVersion: "example.com/v1", kind: "Database", name: "database" };
        return workers.map((on) => ({ name: `database-${on}`, kind: "StatefulSet", parent, on: [on], ...shared }));
    }
    const owner = random.pick([...STATEFUL_OWNERS, CLOUDNATIVE_PG, CLOUDNATIVE_PG]);
    const budget = random.chance(0.6) && { budget: { minAvailable: workers.length - 1 } };
    return [{ name: "database", ...owner, on: workers, antiAffinity: true, ...budget, ...shared }];
}

export function describeApplication({ title, nodes, options }: App): string {
    const { volume, ordered, shutdownSeconds = 0, budget } = options;
    const slowShutdown = shutdownSeconds > 60 && `${shutdownSeconds} s to stop`;
    const traits = [volume, ordered && "ordered", slowShutdown, budget && "budget"];
    return [title, ...traits.filter(Boolean).map((trait) => `(${String(trait)})`), "on", ...nodes].join(" ");
}

/** Returns how many pods serve if nothing is wrong and there are enough Nodes. Pods that run once are not counted. */
export function wantedPods({ options: { owner, hasStandby }, replicas }: App): number {
    if (owner?.operator === "runOnce") return 0;
    return hasStandby === true || owner?.operator === "newOwner" ? 1 : replicas;
}

/** Returns the application and all others that the same custom resource owns. */
export function peersOf({ all }: Applications, app: App): App[] {
    const parent = app.options.parent?.name;
    return parent === undefined ? [app] : all.filter(({ options }) => options.parent?.name === parent);
}

/** Returns the PersistentVolumeClaims that outlive their pods and have their data on the named host. */
export function claimsOn({ claims, options }: App, name: string): string[] {
    if (options.volume === "ephemeral") return [];
    return [...claims.disks].filter(([, disk]) => disk === name).map(([claim]) => claim);
}
