/** Which persistent volumes depend on a Node. A volume counts until its data is provably elsewhere. */
import type { NodeObject } from "../../model/cluster";
import { matchesSelector, type SelectorRequirement } from "../../model/drains/selector";
import { NETWORK_FILE_SYSTEMS } from "../../model/drains/volume-moves";
import { type PersistentVolume, qualifiedName, type WorkloadPod } from "../../model/drains/workloads";
import { tolerates } from "../../model/checks/system-pods";
import { keepsPodsOff } from "../host/taints";

/** Topology keys that name a place with many Nodes, such as `topology.ebs.csi.aws.com/zone`. */
const SHARED_TOPOLOGY_KEY = /(zone|region|location|datacenter|rack)$/i;

export const HOSTNAME_LABEL = "kubernetes.io/hostname";

export function isNetworkFileSystem(type: string): boolean {
    return NETWORK_FILE_SYSTEMS.includes(type);
}

/** True if `path` is `directory`, or is below it. */
export function isWithin(path: string, directory: string): boolean {
    return `${path}/`.startsWith(directory.replace(/\/*$/, "/"));
}

type NodePlacement = Pick<NodeObject, "name" | "labels" | "taints" | "createdAt">;

export interface StrandedVolume extends PersistentVolume {
    readonly claim: string;
    /** The pod that uses it. Undefined if there is none, for example in a StatefulSet that is scaled to zero. */
    readonly pod: WorkloadPod | undefined;
    /** Its data is, or may be, on the host. Otherwise the data survives, for example in a zone without Nodes. */
    readonly isLocal: boolean;
}

/** The pod's PersistentVolumeClaims, each as `namespace/name`. */
export function claimsOf({ namespace, claims }: Pick<WorkloadPod, "namespace" | "claims">): string[] {
    return claims.map((name) => qualifiedName({ namespace, name }));
}

/** Cached, because each of a thousand volumes may be matched against the same Node. */
const selectableByNode = new WeakMap<NodePlacement, Readonly<Record<string, string>>>();

function fieldsAndLabelsOf(node: NodePlacement): Readonly<Record<string, string>> {
    return selectableByNode.getOrInsertComputed(node, () => ({ ...node.labels, "metadata.name": node.name }));
}

/** True if the Node meets all requirements of one term. */
export function matchesTerms(node: NodePlacement, terms: readonly (readonly SelectorRequirement[])[]): boolean {
    return terms.some((term) => matchesSelector(fieldsAndLabelsOf(node), term));
}

export function matchesNodeAffinity(node: NodePlacement, { placement }: WorkloadPod): boolean {
    return matchesTerms(node, placement.nodeTerms);
}

export function matchesVolumeAffinity(node: NodePlacement, { nodeSelectorTerms }: PersistentVolume): boolean {
    return nodeSelectorTerms.some((term) => term.length > 0 && matchesSelector(fieldsAndLabelsOf(node), term));
}

/** True if the volume's affinity selects the Node, or if it is a `hostPath` volume without affinity. */
export function mayBeOn(node: NodePlacement, volume: PersistentVolume): boolean {
    return volume.nodeSelectorTerms.length === 0 ? volume.hostPath !== undefined : matchesVolumeAffinity(node, volume);
}

/**
 * False only for a network volume. CSI drivers for local disks pin a volume with a label of their own, so a label that
 * is not a zone counts as shared only if other Nodes prove that. One newer Node with the same label proves nothing: it
 * may be a successor that has inherited the label without the disk.
 */
export function isLocalTo(node: NodePlacement, volume: PersistentVolume, others: readonly NodePlacement[]): boolean {
    const { hostPath, nodeSelectorTerms, createdAt = 0 } = volume;
    if (hostPath !== undefined) return true;
    const isShared = ({ key }: SelectorRequirement): boolean => SHARED_TOPOLOGY_KEY.test(key);
    const keys = nodeSelectorTerms.flat().flatMap((requirement) => (isShared(requirement) ? [] : requirement.key));
    const mayHaveInherited = (other: NodePlacement): boolean =>
        (other.createdAt ?? Infinity) >= createdAt &&
        keys.every((key) => fieldsAndLabelsOf(other)[key] === fieldsAndLabelsOf(node)[key]);
    const sharers = others.filter((other) => matchesVolumeAffinity(other, volume));
    return keys.length > 0 && sharers.length < 2 && sharers.every(mayHaveInherited);
}

export interface VolumeFacts {
    readonly node: NodePlacement;
    /** The pods on `node`. */
    readonly pods: readonly WorkloadPod[];
    readonly volumes: readonly PersistentVolume[];
    /** All other Nodes. */
    readonly others: readonly NodePlacement[];
    /** The Nodes that stay in the cluster. */
    readonly remaining: readonly NodePlacement[];
    /** The paths of volumes that the host has on a network file system. */
    readonly networkPaths?: readonly string[];
}

/** Lists the bound volumes that `node` can use, except network volumes that a remaining Node can attach. */
export function strandedVolumes({
    node,
    pods,
    volumes,
    others,
    remaining,
    networkPaths = [],
}: VolumeFacts): StrandedVolume[] {
    // Ephemeral claims and the claims of DaemonSets are not meant to outlive their pod or Node.
    const disposableClaims = pods.flatMap((pod) =>
        claimsOf(pod.owner?.kind === "DaemonSet" ? pod : { ...pod, claims: pod.ephemeralClaims }),
    );
    // The first pod that uses a claim counts.
    const podsByClaim = new Map(pods.toReversed().flatMap((pod) => claimsOf(pod).map((claim) => [claim, pod])));
    return volumes.flatMap((volume) => {
        const { claim, nodeSelectorTerms } = volume;
        if (claim === undefined || disposableClaims.includes(claim)) return [];
        const pod = podsByClaim.get(claim);
        const isUsedHere = pod !== undefined && nodeSelectorTerms.length > 0;
        if (!isUsedHere && !mayBeOn(node, volume)) return [];
        const isOnNetwork = networkPaths.includes(volume.hostPath ?? "");
        if (isOnNetwork && nodeSelectorTerms.length === 0) return [];
        const isLocal = !isOnNetwork && isLocalTo(node, volume, others);
        const canAttach = (other: NodePlacement): boolean =>
            matchesVolumeAffinity(other, volume) && areTaintsTolerated(other, pod);
        return isLocal || !remaining.some(canAttach) ? [{ ...volume, claim, pod, isLocal }] : [];
    });
}

export interface MovedVolume extends PersistentVolume {
    /** Undefined if that Node has been deleted. */
    readonly holder: NodeObject | undefined;
}

/** A volume that is older than the Node came from a predecessor with the same name. */
export function volumesMovedFrom(
    node: NodeObject,
    volumes: readonly PersistentVolume[],
    nodes: readonly NodeObject[],
): MovedVolume[] {
    return volumes
        .filter(
            ({ movedFrom, claim, createdAt = 0 }) =>
                movedFrom === node.name && claim !== undefined && createdAt >= (node.createdAt ?? 0),
        )
        .map((volume) => ({ ...volume, holder: nodes.find((other) => mayBeOn(other, volume)) }));
}

/** True if `pod`, which uses the volume, shows that the volume's data is available without this Node. */
export function isServedElsewhere(volume: StrandedVolume, pod: WorkloadPod | undefined, nodeName: string): boolean {
    if (pod?.nodeName === undefined || pod.nodeName === nodeName) return false;
    return pod.state === "ready" || !volume.isLocal || volume.nodeSelectorTerms.length === 0;
}

/** Counts more taints than `lastingTaints`: a Node that an autoscaler is about to delete takes no pod now. */
export function areTaintsTolerated(
    { taints }: Pick<NodeObject, "taints">,
    pod?: Pick<WorkloadPod, "tolerations">,
): boolean {
    return pod === undefined || taints.filter(keepsPodsOff).every((taint) => tolerates(pod.tolerations, taint));
}

/**
 * Whether a local volume survives if the same machine joins again under the same name. The reset erases
 * `erasedDirectories`.
 */
export function survivesReinstall({ hostPath }: PersistentVolume, erasedDirectories: readonly string[]): boolean {
    return !erasedDirectories.some((directory) => isWithin(hostPath ?? "", directory));
}

/** CSI drivers such as TopoLVM put a finalizer on each Node, and delete its volumes when the Node is deleted. */
export function mayBeDeletedWithNode({ hostPath }: PersistentVolume, { finalizers }: NodeObject): boolean {
    return hostPath === undefined && finalizers !== undefined;
}
