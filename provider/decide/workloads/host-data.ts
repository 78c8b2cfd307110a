/** Data that is on a host although no claim is bound to it: a pod's plain `hostPath`, or a released volume. */
import type { NodeInputs } from "../../model/inputs";
import {
    isBuiltIn,
    type ObservedWorkload,
    type PersistentVolume,
    qualifiedName,
    workloadName,
    type WorkloadPod,
} from "../../model/drains/workloads";
import type { Loss } from "./protection";
import { type RuleSettings, treatmentOf } from "./rules";
import { claimsOf, isWithin, type StrandedVolume } from "./volumes";

/** A pod that mounts one of these inspects the host. An application may still have its own directory below. */
const SYSTEM_PARENTS = ["/", "/usr", "/usr/local", "/var", "/var/lib"];
const SYSTEM_TREES = [
    /^\/(boot|dev|etc|proc|run|sys|tmp|opt\/cni)\//,
    /^(\/usr|\/usr\/local)?\/(s?bin|lib|lib64|libexec|src|share\/(ca-certificates|zoneinfo))\//,
    /^\/var\/(cache|crash|lock|log|run|tmp)\//,
    /^\/var\/lib\/(calico|cni|containerd|containers|docker|kubelet)\//,
    // All of Rook's pods mount these, including those without data.
    /^\/var\/lib\/rook\/[^/]+\/(crash|log)\//,
];
const K0S_DIRECTORIES = ["bin", "containerd", "etcd", "images", "kubelet", "manifests", "pki"];

/** `path` must be normalised. */
export function isSystemPath(
    path: string,
    { dataDir, kubeletRootDir }: Pick<NodeInputs, "dataDir" | "kubeletRootDir">,
): boolean {
    const directories = [...K0S_DIRECTORIES.map((name) => `${dataDir}/${name}`), kubeletRootDir ?? []].flat();
    return (
        [...SYSTEM_PARENTS, dataDir].includes(path) ||
        SYSTEM_TREES.some((tree) => tree.test(`${path}/`)) ||
        directories.some((directory) => isWithin(path, directory))
    );
}

export interface HostPathData {
    readonly path: string;
    readonly pod: WorkloadPod;
    readonly workload: ObservedWorkload | undefined;
    /** False if the host could not be asked whether the path has files. */
    readonly isConfirmed: boolean;
    /** `hooks.beforeRemove` has yet to run, and may have the workload's operator retire the pod. */
    readonly awaitsHook: boolean;
}

export interface HostData {
    readonly hostPaths: readonly HostPathData[];
    readonly releasedVolumes: readonly PersistentVolume[];
}

/** Other owners, such as Longhorn's instance manager, usually keep replicas and guard them with a disruption budget. */
export function protectsHostPaths(workload: ObservedWorkload | undefined): boolean {
    return workload !== undefined && isBuiltIn(workload) && workload.kind !== "ReplicaSet";
}

interface Context {
    readonly nodeName: string;
    readonly drain: RuleSettings;
    readonly volumes?: readonly StrandedVolume[];
}

export function hostDataLosses({ hostPaths, releasedVolumes }: HostData, context: Context): Loss[] {
    return [
        ...hostPaths.map((data) => hostPathLoss(data, context)),
        ...releasedVolumes.map(({ name }): Loss => {
            const what = `volume ${name} is Released, and its reclaim policy retains its data on Node ${context.nodeName}`;
            return { kind: "released-volume", what, volumeName: name };
        }),
    ];
}

function hostPathLoss(data: HostPathData, { nodeName, drain, volumes = [] }: Context): Loss {
    const { path, pod, workload, isConfirmed, awaitsHook } = data;
    const users = [`pod ${qualifiedName(pod)}`, workload && workloadName(workload)].filter(Boolean).join(", ");
    const what = `hostPath ${path} (${users}) ${isConfirmed ? "has" : "may have"} files on Node ${nodeName}, which no drain moves`;
    if (!protectsHostPaths(workload) || treatmentOf(drain, pod).volumes === "discard")
        return { kind: "abandoned-host-path", what };
    // A "discard" rule would delete the pod's local claims too.
    const hasLocalClaim = volumes.some(({ claim, isLocal }) => isLocal && claimsOf(pod).includes(claim));
    return { kind: "host-path", what, subject: hasLocalClaim ? undefined : pod, isTransient: awaitsHook };
}
