/** Data that is on a host although no claim is bound to it: a pod's plain `hostPath`, or a released volume. */
import type { NodeObject } from "../../model/cluster";
import type { NodeInputs } from "../../model/inputs";
import {
    isBuiltIn,
    type ObservedWorkload,
    type PersistentVolume,
    qualifiedName,
    workloadName,
    type WorkloadPod,
} from "../../model/drains/workloads";
import { isKnownToFinish } from "./baseline";
import { isStandIn } from "./deleted-node";
import { selectsOnly } from "./placement";
import type { Loss } from "./protection";
import { readyPods } from "./recovery";
import { type RuleSettings, treatmentOf } from "./rules";
import { claimsOf, isWithin, matchesNodeAffinity, type StrandedVolume } from "./volumes";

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
/** Kubernetes records a cordon or an outage with a delay, during which a pod may already have been replaced. */
const RECORDING_DELAY_MS = 60_000;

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

/** The pods elsewhere that may replace one that has left the Node since its cordon, outage or deletion. */
export function selectMovedPods(node: NodeObject, pods: readonly WorkloadPod[]): WorkloadPod[] {
    const [podsOnNode, others] = [
        pods.filter(({ nodeName }) => nodeName === node.name),
        pods.filter(({ nodeName }) => nodeName !== node.name),
    ];
    if (isStandIn(node)) return others;
    const { ready, unschedulable, cordonedAt = 0 } = node;
    // A change between "False" and "Unknown" resets the Node's time, but not that of the pods that stay down.
    const downPods = podsOnNode.filter(({ ownerKind, state }) => ownerKind === "DaemonSet" && state !== "ready");
    const downSince = Math.min(node.readySince, ...downPods.map(({ readySince }) => readySince || Infinity));
    const since = Math.min(ready ? Infinity : downSince, unschedulable ? cordonedAt : Infinity);
    const ranElsewhere = ({ nodeName, createdAt }: WorkloadPod): boolean =>
        nodeName !== undefined && createdAt > 0 && createdAt < since - RECORDING_DELAY_MS;
    return others.filter((pod) => !ranElsewhere(pod) && matchesNodeAffinity(node, pod));
}

export interface HostPathUse {
    readonly path: string;
    readonly pod: WorkloadPod;
    readonly workload: ObservedWorkload | undefined;
    /** The pods in the namespace of an operator's own pod. Empty for any other pod. */
    readonly neighbours: readonly WorkloadPod[];
}

export interface HostPathData extends HostPathUse {
    /** False if the host could not be asked whether the path has files. */
    readonly isConfirmed: boolean;
    /** `hooks.beforeRemove` has yet to run, and may have the workload's operator retire the pod. */
    readonly awaitsHook: boolean;
}

export interface HostData {
    readonly hostPaths: readonly HostPathData[];
    readonly releasedVolumes: readonly PersistentVolume[];
}

/** True for a pod that serves, and whose operator manages it without a Deployment or StatefulSet. */
export function isOperatorsServer(pod: WorkloadPod, workload: ObservedWorkload | undefined): boolean {
    return workload !== undefined && !isBuiltIn(workload) && pod.hasReadinessCheck && !isKnownToFinish(pod);
}

/** True if the files may be an application's only copy, as opposed to logs, a cache or a storage system's replica. */
export function isProtected({ path, pod, workload, neighbours }: HostPathUse, nodeName: string): boolean {
    if (isOperatorsServer(pod, workload)) return !neighbours.some((other) => isAgentFor(path, other));
    if (workload === undefined || !isBuiltIn(workload) || workload.kind === "ReplicaSet") return false;
    if (!isPortable(pod, workload, nodeName)) return true;
    // A single pod that is Ready elsewhere is the replacement, which has started without the files.
    const hasReplica = (workload.replicas ?? 0) > 1 && readyPods(workload).some((one) => one.nodeName !== nodeName);
    return !hasReplica && pod.claims.every((claim) => pod.ephemeralClaims.includes(claim));
}

/** A directory that a DaemonSet writes to belongs to the node, as Longhorn's does. One that mounts `/` only inspects it. */
function isAgentFor(path: string, { ownerKind, writableHostPaths = [] }: WorkloadPod): boolean {
    return ownerKind === "DaemonSet" && writableHostPaths.some((parent) => parent !== "/" && isWithin(path, parent));
}

/** True for an operator's Deployment that is not pinned. Rook, for example, pins the daemons that need their host's files. */
function isPortable({ placement }: WorkloadPod, workload: ObservedWorkload | undefined, nodeName: string): boolean {
    const isOperated = workload?.kind === "Deployment" && workload.controller !== undefined;
    return isOperated && !selectsOnly(placement.nodeTerms, nodeName);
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
    if (!isProtected(data, nodeName) || treatmentOf(drain, pod).volumes === "discard")
        return { kind: "abandoned-host-path", what };
    // A "discard" rule would delete the pod's local claims too.
    const hasLocalClaim = volumes.some(({ claim, isLocal }) => isLocal && claimsOf(pod).includes(claim));
    // A replica that is still starting, or Pending until the successor has joined, may end the loss.
    const replicas = isPortable(pod, workload, nodeName) && (workload?.replicas ?? 0) > 1 ? workload?.pods : undefined;
    const awaitedPods = replicas?.filter((one) => one.nodeName !== nodeName && one.state !== "ended") ?? [];
    const isTransient = awaitsHook || awaitedPods.length > 0;
    return { kind: "host-path", what, subject: hasLocalClaim ? undefined : pod, isTransient, awaitedPods };
}
