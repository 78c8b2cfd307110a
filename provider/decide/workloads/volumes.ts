/** Which persistent volumes a removal would leave without a Node. */
import type { NodeObject } from "../../model/cluster";
import { matchesSelector, type SelectorRequirement } from "../../model/selector";
import { type PersistentVolume, qualifiedName, type WorkloadPod } from "../../model/workloads";
import { tolerates } from "../../model/system-pods";

type NodePlacement = Pick<NodeObject, "name" | "labels" | "taints">;

export interface StrandedVolume {
    readonly name: string;
    readonly claim: string;
    /**
     * The pod on the Node that uses it. Undefined if there is none, for example in a StatefulSet that is scaled to
     * zero.
     */
    readonly pod: WorkloadPod | undefined;
    /** Its data is on the host. Otherwise the data survives, for example in a zone without Nodes. */
    readonly isLocal: boolean;
}

/** The pod's PersistentVolumeClaims, each as `namespace/name`. */
export function claimsOf({ namespace, claims }: Pick<WorkloadPod, "namespace" | "claims">): string[] {
    return claims.map((name) => qualifiedName({ namespace, name }));
}

/** CSI drivers for local disks pin a volume with a label of their own, whose value is the Node's name. */
export function isLocalTo(nodeName: string, { isHostPath, nodeSelectorTerms }: PersistentVolume): boolean {
    const selectsOnlyThisNode = ({ key, operator, values }: SelectorRequirement): boolean =>
        operator === "In" &&
        values.length === 1 &&
        (values[0] === nodeName || (key === "kubernetes.io/hostname" && nodeSelectorTerms.length === 1));
    return (
        isHostPath ||
        (nodeSelectorTerms.length > 0 && nodeSelectorTerms.every((term) => term.some(selectsOnlyThisNode)))
    );
}

export function matchesVolumeAffinity({ labels }: NodePlacement, { nodeSelectorTerms }: PersistentVolume): boolean {
    return nodeSelectorTerms.some((term) => term.length > 0 && matchesSelector(labels, term));
}

export interface VolumeFacts {
    readonly node: NodePlacement;
    /** The pods on `node`. */
    readonly pods: readonly WorkloadPod[];
    readonly volumes: readonly PersistentVolume[];
    /** The Nodes that stay in the cluster. */
    readonly remaining: readonly NodePlacement[];
}

/** Lists the claimed volumes that depend on `node`, and that no remaining Node can use. */
export function strandedVolumes({ node, pods, volumes, remaining }: VolumeFacts): StrandedVolume[] {
    // Ephemeral claims and the claims of DaemonSets are not meant to outlive their pod or Node.
    const disposableClaims = pods.flatMap((pod) =>
        claimsOf(pod.owner?.kind === "DaemonSet" ? pod : { ...pod, claims: pod.ephemeralClaims }),
    );
    const stranded: StrandedVolume[] = [];
    for (const volume of volumes) {
        const { name, claim, nodeSelectorTerms } = volume;
        if (claim === undefined || disposableClaims.includes(claim)) continue;
        const pod = pods.find((candidate) => claimsOf(candidate).includes(claim));
        const isLocal = isLocalTo(node.name, volume);
        const isUnusedButStoredHere = pod === undefined && isLocal && matchesVolumeAffinity(node, volume);
        const restrictsPodPlacement = pod !== undefined && (isLocal || nodeSelectorTerms.length > 0);
        if (!isUnusedButStoredHere && !restrictsPodPlacement) continue;
        const isUsableElsewhere = remaining.some(
            (other) => matchesVolumeAffinity(other, volume) && areTaintsTolerated(other, pod),
        );
        if (!isUsableElsewhere) stranded.push({ name, claim, pod, isLocal });
    }
    return stranded;
}

/**
 * Whether the pod tolerates the Node's taints. Ignores `node.kubernetes.io/` taints, which Kubernetes removes
 * automatically.
 */
function areTaintsTolerated({ taints }: NodePlacement, pod: WorkloadPod | undefined): boolean {
    const lastingTaints = taints.filter(
        ({ key, effect }) => effect !== "PreferNoSchedule" && !key.startsWith("node.kubernetes.io/"),
    );
    return pod === undefined || lastingTaints.every((taint) => tolerates(pod.tolerations, taint));
}

export function describeStrandedVolume(
    { name, claim, pod, isLocal }: StrandedVolume,
    nodeName: string,
    workload?: string,
): string {
    const users = [`claim ${claim}`, pod && `pod ${qualifiedName(pod)}`, workload].filter(Boolean).join(", ");
    const reason = isLocal ? `exists only on Node ${nodeName}` : "has a node affinity that no remaining Node matches";
    return `volume ${name} (${users}) ${reason}`;
}
