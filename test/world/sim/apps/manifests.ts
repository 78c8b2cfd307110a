/** The options of a simulated application, and builders for its Kubernetes specs and statuses. */
import type { KubeObject } from "../model/store";

export const HOSTNAME = "kubernetes.io/hostname";
export const ZONE = "topology.kubernetes.io/zone";

export type Labels = Readonly<Record<string, string>>;

export interface CustomKind {
    readonly apiVersion: string;
    readonly kind: string;
    /** Whether the kind has a `scale` subresource, which reads `spec.instances`. */
    readonly hasScale?: boolean;
}

/** `custom-resources.ts` has presets for CloudNativePG, KubeVirt, Argo Workflows, Tekton and Spark. */
export interface AppOptions {
    readonly name: string;
    /** Default `Deployment`. A DaemonSet tolerates every taint. `Custom` requires `owner`. */
    readonly kind?: "Deployment" | "StatefulSet" | "DaemonSet" | "Custom";
    /** The custom resource that owns the pods of a `Custom` application. Set `App.isStuck` to stop its operator. */
    readonly owner?: CustomKind & {
        /**
         * - `stableNames` (default): recreates pods and claims as a StatefulSet does.
         * - `newNames`: recreates a pod while its claim exists. Once both are gone and the other instances are Ready, it creates
         *   a claim with a new name, and its pod after `TIMING.instanceClone`.
         * - `newOwner`: the owner has one pod. When the pod is gone, the owner is deleted and recreated with a new UID.
         * - `runOnce`: never recreates a pod.
         */
        readonly operator?: "stableNames" | "newNames" | "newOwner" | "runOnce";
    };
    /**
     * A custom resource that owns the workload. Applications share a parent if they give the same `name` (default: the
     * application's name).
     */
    readonly parent?: CustomKind & { readonly name?: string };
    /** Gives a StatefulSet `podManagementPolicy: OrderedReady`. Default: `Parallel`. */
    readonly ordered?: boolean;
    /** Default: `default`. */
    readonly namespace?: string;
    /** The Nodes of the first pods. Default: the scheduler chooses. */
    readonly on?: readonly string[];
    /** Default: the length of `on`, or 1. */
    readonly replicas?: number;
    /** The time from the start of a container until the container is Ready. Default: 5. */
    readonly startSeconds?: number;
    /** The readiness check that the pod declares. Default: none, although `startSeconds` applies. */
    readonly readiness?: "probe" | "gate";
    /** If true, only the leader is Ready. A standby becomes Ready `startSeconds` after the leader's container exits. */
    readonly hasStandby?: boolean;
    /** Default: `Always`. */
    readonly restartPolicy?: "Always" | "Never";
    /** The pod succeeds this long after it became Ready. Default: never. */
    readonly runSeconds?: number;
    /** The pod's `terminationGracePeriodSeconds`. Default: 2. */
    readonly graceSeconds?: number;
    /**
     * The time that the container needs to exit. The container is killed at the end of the grace period, which is also
     * the default.
     */
    readonly shutdownSeconds?: number;
    /** The requested CPU cores. Default: 0. A host has 2 cores by default. */
    readonly cpu?: number;
    readonly nodeSelector?: Labels;
    /** The keys of the taints that the pods tolerate. */
    readonly tolerates?: readonly string[];
    /** Allows at most one pod per Node. */
    readonly antiAffinity?: boolean;
    /** A topology key, with `maxSkew: 1` and `DoNotSchedule`. Cordoned and tainted Nodes count, as by default in Kubernetes. */
    readonly spread?: string;
    /**
     * Every kind except `hostPath` uses a claim that binds to its first consumer. Pods without stable names share a claim.
     * - `local`: pinned by the hostname label. `localByName`: by `matchFields` on `metadata.name`.
     * - `localCsi`: a CSI volume, pinned by a label that its driver sets on every Node (see `Applications.driverSeconds`).
     * - `topolvm`: like `localCsi`, with a Node finalizer that deletes the Node's claims.
     * - `ephemeral`: a generic ephemeral volume on the local disk, whose claim is deleted with its pod.
     * - `zonal`: a CSI volume, pinned by `ZONE`. `network`: a CSI volume without affinity.
     */
    readonly volume?: "local" | "localByName" | "localCsi" | "topolvm" | "ephemeral" | "zonal" | "network" | "hostPath";
    /** Default: `Delete`. */
    readonly reclaimPolicy?: "Delete" | "Retain";
    readonly budget?: { readonly minAvailable: number } | { readonly maxUnavailable: number };
}

export function podSpec(options: AppOptions, claimName: string): Record<string, unknown> {
    const { name, kind, cpu = 0, nodeSelector, tolerates = [], antiAffinity, spread, volume, readiness } = options;
    const labelSelector = { matchLabels: { app: name } };
    const volumeMounts = [{ name: "data", mountPath: "/data" }];
    const requiredDuringSchedulingIgnoredDuringExecution = [{ labelSelector, topologyKey: HOSTNAME }];
    return {
        containers: [
            {
                name: "main",
                image: name,
                resources: { requests: { cpu: `${cpu * 1000}m` } },
                ...(volume && { volumeMounts }),
                ...(readiness === "probe" && { readinessProbe: { httpGet: { path: "/readyz", port: 8000 } } }),
            },
        ],
        restartPolicy: options.restartPolicy ?? "Always",
        terminationGracePeriodSeconds: options.graceSeconds ?? 2,
        ...(readiness === "gate" && { readinessGates: [{ conditionType: "kubevirt.io/virtual-machine-unpaused" }] }),
        tolerations:
            kind === "DaemonSet" ? [{ operator: "Exists" }] : tolerates.map((key) => ({ key, operator: "Exists" })),
        ...(nodeSelector && { nodeSelector }),
        ...(volume && { volumes: [{ name: "data", ...volumeSource(options, claimName) }] }),
        ...(antiAffinity === true && {
            affinity: { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution } },
        }),
        ...(spread !== undefined && {
            topologySpreadConstraints: [
                { labelSelector, topologyKey: spread, maxSkew: 1, whenUnsatisfiable: "DoNotSchedule" },
            ],
        }),
    };
}

function volumeSource({ name, volume }: AppOptions, claimName: string): Record<string, unknown> {
    if (volume === "hostPath") return { hostPath: { path: `/var/lib/${name}` } };
    if (volume === "ephemeral")
        return { ephemeral: { volumeClaimTemplate: { spec: { accessModes: ["ReadWriteOnce"] } } } };
    return { persistentVolumeClaim: { claimName } };
}

/** The `spec` of the object that owns the pods or their ReplicaSets. */
export function workloadSpec(options: AppOptions): Record<string, unknown> {
    const { name, kind, on, replicas = on?.length ?? 1, volume, ordered } = options;
    if (kind === "Custom") return { instances: replicas };
    const labels = { app: name };
    const spec = podSpec(options, `data-${name}`);
    const hasClaimTemplate = kind === "StatefulSet" && ![undefined, "hostPath", "ephemeral"].includes(volume);
    if (hasClaimTemplate) delete spec["volumes"];
    return {
        selector: { matchLabels: labels },
        template: { metadata: { labels }, spec },
        ...(kind !== "DaemonSet" && { replicas }),
        ...(kind === "StatefulSet" && { podManagementPolicy: ordered === true ? "OrderedReady" : "Parallel" }),
        ...(hasClaimTemplate && { volumeClaimTemplates: [{ metadata: { name: "data" } }] }),
    };
}

export function ownedBy({ apiVersion, kind, metadata: { name, uid } }: KubeObject): Record<string, unknown>[] {
    return [{ apiVersion, kind, name, uid, controller: true, blockOwnerDeletion: true }];
}

export interface WaitingState {
    readonly reason: string;
    readonly message?: string;
}

export interface PodTimes {
    /** When the kubelet accepted the pod. */
    readonly startTime?: string;
    /** When the container started. */
    readonly startedAt?: string;
    /** When the `Ready` condition last changed. */
    readonly lastTransitionTime?: string;
}

export function scheduledStatus(ready: boolean, waiting?: WaitingState, times: PodTimes = {}): Record<string, unknown> {
    const { startTime, startedAt, lastTransitionTime } = times;
    const state = waiting ? { waiting } : { running: { ...(startedAt !== undefined && { startedAt }) } };
    const unready = {
        status: "False",
        reason: "ContainersNotReady",
        message: "containers with unready status: [main]",
    };
    return {
        phase: waiting ? "Pending" : "Running",
        ...(startTime !== undefined && { startTime }),
        conditions: [
            {
                type: "Ready",
                ...(ready ? { status: "True" } : unready),
                ...(lastTransitionTime !== undefined && { lastTransitionTime }),
            },
            { type: "PodScheduled", status: "True" },
        ],
        containerStatuses: [{ name: "main", ready, restartCount: 0, state }],
    };
}

export function succeededStatus(): Record<string, unknown> {
    const state = { terminated: { exitCode: 0, reason: "Completed" } };
    return {
        phase: "Succeeded",
        conditions: [
            { type: "Ready", status: "False", reason: "PodCompleted" },
            { type: "PodScheduled", status: "True" },
        ],
        containerStatuses: [{ name: "main", ready: false, restartCount: 0, state }],
    };
}

export function unschedulableStatus(message: string): Record<string, unknown> {
    return {
        phase: "Pending",
        conditions: [{ type: "PodScheduled", status: "False", reason: "Unschedulable", message }],
    };
}

export function nodeOf({ spec }: KubeObject): string | undefined {
    return spec?.["nodeName"] as string | undefined;
}

export function isActive({ metadata }: KubeObject): boolean {
    return metadata.deletionTimestamp === undefined;
}

export function hasLabels({ metadata }: KubeObject, labels: Labels = {}): boolean {
    return Object.entries(labels).every(([key, value]) => metadata.labels?.[key] === value);
}
