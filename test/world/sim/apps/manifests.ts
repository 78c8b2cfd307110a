/** The options of a simulated application, and builders for its Kubernetes specs. */
import { omitUndefined } from "../../../../provider/basics/omit-undefined";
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
    /** The time that the container needs to exit. The grace period is both the limit and the default. */
    readonly shutdownSeconds?: number;
    /** The requested CPU cores. Default: 0. A host has 2 cores by default. */
    readonly cpu?: number;
    readonly nodeSelector?: Labels;
    readonly runtimeClassName?: string;
    readonly imagePullPolicy?: "Always" | "IfNotPresent" | "Never";
    /** The name of a pull secret, without which the registry refuses the image. */
    readonly pullSecret?: string;
    /** The directory of a `hostPath` volume. Default: one in /var/lib with the application's name. With another `volume`, the pod mounts both. */
    readonly hostPath?: string;
    /** Mounts the volumes read-only. */
    readonly readOnly?: boolean;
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
    const { hostPath, readOnly } = options;
    const labelSelector = { matchLabels: { app: name } };
    const volumes = volume && [
        { name: "data", ...volumeSource(options, claimName) },
        ...(volume !== "hostPath" && hostPath !== undefined ? [{ name: "host", hostPath: { path: hostPath } }] : []),
    ];
    const container = omitUndefined({
        name: "main",
        // Siblings such as `db-a` and `db-b` are replicas of one program.
        image: options.parent ? name.replace(/-\w\d?$/, "") : name,
        imagePullPolicy: options.imagePullPolicy,
        resources: { requests: { cpu: `${cpu * 1000}m` } },
        volumeMounts: volumes?.map((one) => omitUndefined({ name: one.name, mountPath: `/${one.name}`, readOnly })),
        readinessProbe: readiness === "probe" ? { httpGet: { path: "/readyz", port: 8000 } } : undefined,
    });
    const tolerations = tolerates.map((key) => ({ key, operator: "Exists" }));
    const onePodPerNode = {
        requiredDuringSchedulingIgnoredDuringExecution: [{ labelSelector, topologyKey: HOSTNAME }],
    };
    const spreadConstraint = { labelSelector, topologyKey: spread, maxSkew: 1, whenUnsatisfiable: "DoNotSchedule" };
    return omitUndefined({
        containers: [container],
        restartPolicy: options.restartPolicy ?? "Always",
        terminationGracePeriodSeconds: options.graceSeconds ?? 2,
        readinessGates: readiness === "gate" ? [{ conditionType: "kubevirt.io/virtual-machine-unpaused" }] : undefined,
        tolerations: kind === "DaemonSet" ? [{ operator: "Exists" }] : tolerations,
        nodeSelector,
        runtimeClassName: options.runtimeClassName,
        imagePullSecrets: options.pullSecret === undefined ? undefined : [{ name: options.pullSecret }],
        volumes,
        affinity: antiAffinity === true ? { podAntiAffinity: onePodPerNode } : undefined,
        topologySpreadConstraints: spread === undefined ? undefined : [spreadConstraint],
    });
}

function volumeSource({ hostPath, name, volume }: AppOptions, claimName: string): Record<string, unknown> {
    if (volume === "hostPath") return { hostPath: { path: hostPath ?? `/var/lib/${name}` } };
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
    const podManagementPolicy = ordered === true ? "OrderedReady" : "Parallel";
    return omitUndefined({
        selector: { matchLabels: labels },
        template: { metadata: { labels }, spec },
        replicas: kind === "DaemonSet" ? undefined : replicas,
        podManagementPolicy: kind === "StatefulSet" ? podManagementPolicy : undefined,
        volumeClaimTemplates: hasClaimTemplate ? [{ metadata: { name: "data" } }] : undefined,
    });
}

/** Returns the `ownerReferences` of an object that this owner controls. */
export function ownedBy({ apiVersion, kind, metadata: { name, uid } }: KubeObject): Record<string, unknown>[] {
    return [{ apiVersion, kind, name, uid, controller: true, blockOwnerDeletion: true }];
}

export function nodeOf({ spec }: KubeObject): string | undefined {
    return spec?.["nodeName"] as string | undefined;
}

/** Returns false if the object is terminating. */
export function isActive({ metadata }: KubeObject): boolean {
    return metadata.deletionTimestamp === undefined;
}

export function hasLabels({ metadata }: KubeObject, labels: Labels = {}): boolean {
    return Object.entries(labels).every(([key, value]) => metadata.labels?.[key] === value);
}
