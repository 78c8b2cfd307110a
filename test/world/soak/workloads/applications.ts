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
/** Only the first worker has this label. */
export const GPU = { accelerator: "gpu" };

type Traits = Omit<AppOptions, "name">;

const LOCAL_VOLUMES = ["local", "localByName", "localCsi", "topolvm"] as const;
const BUDGET = { maxUnavailable: 1 };

/** The long shutdowns outlast the default `drain.timeout`. The last one ignores SIGTERM. */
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

/** Each entry is a probability and a function that draws applications. `workers` names the initial workers. */
const CATALOGUE: readonly (readonly [number, (random: TrialRandom, workers: readonly string[]) => AppOptions[]])[] = [
    [1, (random) => [{ name: "web", replicas: 2, startSeconds: 30, antiAffinity: true, ...random.pick(SHUTDOWNS) }]],
    [
        1,
        (random, { length }) => [
            {
                name: "queue",
                replicas: length,
                startSeconds: 15,
                volume: random.pick(["zonal", "zonal", "network"] as const),
                ...random.pick(STATEFUL_OWNERS),
                ...random.pick(SHUTDOWNS),
            },
        ],
    ],
    [0.35, () => [{ name: "api", replicas: 3, cpu: 0.5, startSeconds: 10, budget: BUDGET }]],
    [0.35, (_, { length }) => [{ name: "spread", replicas: 2 * length, spread: HOSTNAME }]],
    [0.15, (random) => [{ name: "postgres", kind: "StatefulSet", volume: random.pick(LOCAL_VOLUMES) }]],
    [0.1, (random) => [{ name: "archive", kind: "StatefulSet", volume: random.pick(LOCAL_VOLUMES) }]],
    [0.4, drawDatabase],
    [
        0.35,
        (random, { length }) => [
            {
                name: "storage",
                replicas: length,
                volume: "hostPath",
                antiAffinity: true,
                budget: BUDGET,
                ...random.pick(SHUTDOWNS),
            },
        ],
    ],
    [0.35, () => [{ name: "logs", kind: "DaemonSet", startSeconds: 20 }]],
    [0.2, () => [{ name: "gpu-driver", kind: "DaemonSet", nodeSelector: GPU }]],
    [0.2, (_, workers) => workers.map((on) => ({ name: `vm-${on}`, ...VIRTUAL_MACHINE, on: [on], startSeconds: 60 }))],
    [
        0.25,
        (random) => [{ name: "batch", ...random.pick([ARGO_WORKFLOW, TEKTON_TASK, SPARK_APPLICATION]), replicas: 2 }],
    ],
    [0.2, () => [{ name: "elected", replicas: 2, hasStandby: true, readiness: "probe" }]],
    [0.2, () => [{ name: "cache", replicas: 2, volume: "ephemeral" }]],
    [0.15, () => [{ name: "released", kind: "StatefulSet", volume: "local", reclaimPolicy: "Retain" }]],
    [0.2, (_, { length }) => [{ name: "crowded", replicas: length + 1, antiAffinity: true }]],
    [
        0.35,
        () => {
            const nodeSelector = { "node-role.kubernetes.io/control-plane": "true" };
            return [{ name: "dashboard", nodeSelector, tolerates: Object.keys(nodeSelector) }];
        },
    ],
];

/** One replica on the local disk of each worker. */
function drawDatabase(random: TrialRandom, workers: readonly string[]): AppOptions[] {
    const shared = { startSeconds: 20, volume: random.pick(LOCAL_VOLUMES), ...random.pick(SHUTDOWNS) };
    if (random.chance(0.2)) {
        const parent = { apiVersion: "example.com/v1", kind: "Database", name: "database" };
        return workers.map((on) => ({ name: `database-${on}`, kind: "StatefulSet", parent, on: [on], ...shared }));
    }
    const owner = random.pick([...STATEFUL_OWNERS, CLOUDNATIVE_PG, CLOUDNATIVE_PG]);
    const budget = random.chance(0.6) && { budget: { minAvailable: workers.length - 1 } };
    return [{ name: "database", ...owner, on: workers, antiAffinity: true, ...budget, ...shared }];
}

export function deployApplications(apps: Applications, random: TrialRandom, workers: readonly string[]): void {
    for (const [probability, draw] of CATALOGUE)
        for (const options of random.step(probability) ? draw(random, workers) : []) {
            const app = apps.add({ nodeSelector: MANAGED, ...options });
            // No pod uses these two volumes. The volume of "archive" stays Bound, and that of "released" becomes
            // Released.
            if (["archive", "released"].includes(options.name)) app.scale(0);
            if (options.name === "released") app.claims.requestDeletion("data-released-0");
        }
}

export function describeApplication({ title, nodes, options }: App): string {
    const { volume, ordered, shutdownSeconds = 0, budget } = options;
    const traits = [
        volume,
        ordered && "ordered",
        shutdownSeconds > 60 && `${shutdownSeconds} s to stop`,
        budget && "budget",
    ];
    return [title, ...traits.filter(Boolean).map((trait) => `(${String(trait)})`), "on", ...nodes].join(" ");
}

/** How many pods serve if nothing is wrong and there are enough Nodes. Pods that finish are not counted. */
export function wantedPods({ options: { owner, hasStandby }, replicas }: App): number {
    if (owner?.operator === "runOnce") return 0;
    return hasStandby === true || owner?.operator === "newOwner" ? 1 : replicas;
}

/** Returns the application and all others that the same custom resource owns. */
export function peersOf({ all }: Applications, app: App): App[] {
    const parent = app.options.parent?.name;
    return parent === undefined ? [app] : all.filter(({ options }) => options.parent?.name === parent);
}

/** The claims that outlive their pods, and whose data is on that host. */
export function claimsOn({ claims, options }: App, name: string): string[] {
    if (options.volume === "ephemeral") return [];
    return [...claims.disks].filter(([, disk]) => disk === name).map(([claim]) => claim);
}
