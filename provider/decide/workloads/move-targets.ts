/** Decides whether local volumes can be moved, and to which Node. */
import type { NodeObject } from "../../model/cluster";
import type { DirectoryFacts, MovingVolume } from "../../model/drains/volume-moves";
import type { PersistentVolume, WorkloadPod } from "../../model/drains/workloads";
import { claimsOf, isNetworkFileSystem, isWithin, matchesVolumeAffinity, mayBeOn } from "./volumes";

const ZONE_LABEL = "topology.kubernetes.io/zone";

const CONTENT_PROBLEMS: Partial<Record<DirectoryFacts["content"], string>> = {
    mounts: "has other file systems mounted below it",
    "not-a-directory": "is not a directory",
};

/** Groups the volumes that pods use together, directly or through another volume. */
export function groupByPods<Volume extends { readonly claim: string }>(
    volumes: readonly Volume[],
    pods: readonly WorkloadPod[],
): Volume[][] {
    let groups = volumes.map((volume) => [volume]);
    for (const pod of pods) {
        const used = groups.filter((group) => group.some(({ claim }) => claimsOf(pod).includes(claim)));
        if (used.length > 1) groups = [...groups.filter((group) => !used.includes(group)), used.flat()];
    }
    return groups;
}

/** What the PersistentVolume itself shows. `others` are all Nodes except the one that holds it. */
export function findVolumeObstacle(volume: PersistentVolume, others: readonly NodeObject[]): string | undefined {
    if (volume.hostPath === undefined || volume.isBlock) return "it is not a `local` or `hostPath` directory";
    const other = others.find((node) => mayBeOn(node, volume));
    return other && `its node affinity would let the evicted pod start without the data on ${other.name}`;
}

export function findDirectoryObstacle(
    path: string,
    facts: DirectoryFacts,
    side: "source" | "target",
): string | undefined {
    if (facts.missingTool !== undefined) return `the host lacks ${facts.missingTool}`;
    if (isNetworkFileSystem(facts.fileSystem)) return `${path} is on a network file system`;
    if (side === "source" && facts.content === "missing") return `${path} does not exist`;
    if (side === "target" && facts.content === "data") return `${path} is not empty`;
    const problem = CONTENT_PROBLEMS[facts.content];
    return problem && `${path} ${problem}`;
}

/** How the cluster's other volumes rule the Node out, as a clause whose subject is the Node. */
export function findVolumeConflict(
    moving: readonly MovingVolume[],
    pods: readonly WorkloadPod[],
    node: NodeObject,
    allVolumes: readonly PersistentVolume[],
): string | undefined {
    const claims = pods.flatMap((pod) =>
        claimsOf({ ...pod, claims: pod.claims.filter((name) => !pod.ephemeralClaims.includes(name)) }),
    );
    for (const other of allVolumes.filter(({ name }) => !moving.some((volume) => volume.name === name))) {
        const { name, claim = "", nodeSelectorTerms } = other;
        if (claims.includes(claim) && nodeSelectorTerms.length > 0 && !matchesVolumeAffinity(node, other))
            return `cannot attach volume ${name}`;
    }
    return findRivals(moving, node, allVolumes).map(describeRival)[0];
}

/** The other volumes on the Node whose directories overlap those of `moving`. */
export function findRivals(
    moving: readonly MovingVolume[],
    node: NodeObject,
    allVolumes: readonly PersistentVolume[],
): PersistentVolume[] {
    const overlaps = ({ hostPath }: PersistentVolume): boolean =>
        hostPath !== undefined && moving.some(({ path }) => isWithin(path, hostPath) || isWithin(hostPath, path));
    return allVolumes.filter(
        (other) => overlaps(other) && mayBeOn(node, other) && !moving.some(({ name }) => name === other.name),
    );
}

export function describeRival({ name, hostPath = "" }: PersistentVolume): string {
    return `has the PersistentVolume ${name} at ${hostPath}`;
}

/** True if the rival is unclaimed, and has exactly the directory of a moving volume. */
export function isSpareOffer({ availableBytes, hostPath }: PersistentVolume, moving: readonly MovingVolume[]): boolean {
    return availableBytes !== undefined && moving.some(({ path }) => path === hostPath);
}

export interface TargetPreferences {
    /** The Node that holds the copy of an interrupted move. */
    readonly resumed: string | undefined;
    readonly successors: readonly string[];
    /** The Node of each other replica. */
    readonly replicaNodes: readonly NodeObject[];
    /** The pods that move. Their replicas are spread over zones, and over the keys of their spread constraints. */
    readonly pods: readonly WorkloadPod[];
    /** Its zone is preferred. */
    readonly source: NodeObject | undefined;
    readonly volumes: readonly PersistentVolume[];
}

/** Sorts the Nodes by the preferences, in their order: the best target is first. */
export function rankTargets(
    nodes: readonly NodeObject[],
    { resumed, successors, replicaNodes, pods, source, volumes }: TargetPreferences,
): NodeObject[] {
    const spreadKeys = pods.flatMap(({ placement }) => placement.spread.map(({ topologyKey }) => topologyKey));
    const ranked = nodes.map((node) => ({
        node,
        costs: [
            Number(node.name !== resumed),
            Number(!successors.includes(node.name)),
            replicaNodes.filter(({ name }) => name === node.name).length,
            ...[...spreadKeys, ZONE_LABEL].map(
                (key) => replicaNodes.filter(({ labels }) => labels[key] === node.labels[key]).length,
            ),
            Number(node.labels[ZONE_LABEL] !== source?.labels[ZONE_LABEL]),
            volumes.filter((volume) => volume.hostPath !== undefined && mayBeOn(node, volume)).length,
        ],
    }));
    ranked.sort((a, b) => a.costs.map((cost, index) => cost - (b.costs[index] ?? 0)).find(Boolean) ?? 0);
    return ranked.map(({ node }) => node);
}
