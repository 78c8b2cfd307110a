/** The objects of a simulated application. */
import type { KubeObject } from "../model/store";

export const HOSTNAME = "kubernetes.io/hostname";
export const ZONE = "topology.kubernetes.io/zone";

export type Labels = Readonly<Record<string, string>>;

export interface AppOptions {
    readonly name: string;
    /** Default `Deployment`. A DaemonSet tolerates every taint. */
    readonly kind?: "Deployment" | "StatefulSet" | "DaemonSet";
    /** Default `default`. */
    readonly namespace?: string;
    /** The Nodes of the first pods. Default: the scheduler chooses. */
    readonly on?: readonly string[];
    /** Default: the length of `on`, or 1. */
    readonly replicas?: number;
    /** From the start of a container until it is Ready. Default 5. */
    readonly startSeconds?: number;
    /** Requested cores; a host has 2 by default. Default 0. */
    readonly cpu?: number;
    readonly nodeSelector?: Labels;
    /** Taint keys. */
    readonly tolerates?: readonly string[];
    /** At most one pod per Node. */
    readonly antiAffinity?: boolean;
    /** A topology key, with `maxSkew: 1` and `DoNotSchedule`. Cordoned and tainted Nodes count, as by default in Kubernetes. */
    readonly spread?: string;
    /** `local` and `zonal` are claims that bind to their first consumer: one per StatefulSet replica, otherwise a shared one. */
    readonly volume?: "local" | "zonal" | "hostPath";
    readonly budget?: { readonly minAvailable: number } | { readonly maxUnavailable: number };
}

export function podSpec(options: AppOptions, claimName: string): Record<string, unknown> {
    const { name, kind, cpu = 0, nodeSelector, tolerates = [], antiAffinity, spread, volume } = options;
    const labelSelector = { matchLabels: { app: name } };
    const source =
        volume === "hostPath" ? { hostPath: { path: `/var/lib/${name}` } } : { persistentVolumeClaim: { claimName } };
    const volumeMounts = [{ name: "data", mountPath: "/data" }];
    const requiredDuringSchedulingIgnoredDuringExecution = [{ labelSelector, topologyKey: HOSTNAME }];
    return {
        containers: [
            {
                name: "main",
                image: name,
                resources: { requests: { cpu: `${cpu * 1000}m` } },
                ...(volume && { volumeMounts }),
            },
        ],
        terminationGracePeriodSeconds: 2,
        tolerations:
            kind === "DaemonSet" ? [{ operator: "Exists" }] : tolerates.map((key) => ({ key, operator: "Exists" })),
        ...(nodeSelector && { nodeSelector }),
        ...(volume && { volumes: [{ name: "data", ...source }] }),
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

export function volumeSpec(
    { metadata: { name, namespace, uid } }: KubeObject,
    key: string,
    value: string,
): Record<string, unknown> {
    return {
        accessModes: ["ReadWriteOnce"],
        claimRef: { kind: "PersistentVolumeClaim", name, namespace, uid },
        ...(key === HOSTNAME
            ? { local: { path: `/mnt/${name}` } }
            : { csi: { driver: "ebs.csi.aws.com", volumeHandle: name } }),
        nodeAffinity: {
            required: { nodeSelectorTerms: [{ matchExpressions: [{ key, operator: "In", values: [value] }] }] },
        },
    };
}

export function ownedBy({ apiVersion, kind, metadata: { name, uid } }: KubeObject): Record<string, unknown>[] {
    return [{ apiVersion, kind, name, uid, controller: true, blockOwnerDeletion: true }];
}

export interface Waiting {
    readonly reason: string;
    readonly message?: string;
}

export function scheduledStatus(ready: boolean, waiting?: Waiting): Record<string, unknown> {
    const unready = {
        status: "False",
        reason: "ContainersNotReady",
        message: "containers with unready status: [main]",
    };
    return {
        phase: waiting ? "Pending" : "Running",
        conditions: [
            { type: "Ready", ...(ready ? { status: "True" } : unready) },
            { type: "PodScheduled", status: "True" },
        ],
        containerStatuses: [{ name: "main", ready, restartCount: 0, state: waiting ? { waiting } : { running: {} } }],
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
