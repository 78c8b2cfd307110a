/** Decides whether local volumes can be moved, and to which Node. */
import { formatMiB } from "../../basics/text";
import type { NodeObject } from "../../model/cluster";
import type { DirectoryFacts, MovingVolume } from "../../model/volume-moves";
import type { PersistentVolume, WorkloadPod } from "../../model/workloads";
import { claimsOf, isNetworkFileSystem, isWithin, matchesVolumeAffinity, mayBeOn } from "./volumes";

/** By default, the kubelet evicts pods if less than this share of its disk is free. */
const SYSTEM_DISK_RESERVE = 0.1;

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
        const { name, hostPath, claim = "", nodeSelectorTerms } = other;
        if (claims.includes(claim) && nodeSelectorTerms.length > 0 && !matchesVolumeAffinity(node, other))
            return `cannot attach volume ${name}`;
        const overlaps =
            hostPath !== undefined && moving.some(({ path }) => isWithin(path, hostPath) || isWithin(hostPath, path));
        if (overlaps && mayBeOn(node, other)) return `has the PersistentVolume ${name} at ${hostPath}`;
    }
    return undefined;
}

/** A volume of `bytes` that is to be copied into a directory of the target. */
export interface Allocation {
    readonly bytes: number;
    readonly directory: DirectoryFacts;
}

/** `allocations` are all that this drain plans on one Node. */
export function findLackOfSpace(allocations: readonly Allocation[]): string | undefined {
    for (const { device, freeBytes, totalBytes, isSystemDisk } of allocations.map(({ directory }) => directory)) {
        const needed = allocations
            .filter(({ directory }) => directory.device === device)
            .reduce((sum, { bytes, directory }) => sum + Math.max(0, bytes - directory.usedBytes), 0);
        const reserve = isSystemDisk ? totalBytes * SYSTEM_DISK_RESERVE : 0;
        const forKubelet = isSystemDisk ? ` plus ${formatMiB(reserve)} for the kubelet` : "";
        if (needed + reserve > freeBytes)
            return `has ${formatMiB(freeBytes)} free, and needs ${formatMiB(needed)}${forKubelet}`;
    }
    return undefined;
}

export interface TargetPreferences {
    /** The Node that holds the copy of an interrupted move. */
    readonly resumed: string | undefined;
    readonly successors: readonly string[];
    /** The Node of each other replica. */
    readonly replicaNodes: readonly (string | undefined)[];
    readonly volumes: readonly PersistentVolume[];
}

/** Sorts the Nodes by the preferences, in their order: the best target is first. */
export function rankTargets(
    nodes: readonly NodeObject[],
    { resumed, successors, replicaNodes, volumes }: TargetPreferences,
): NodeObject[] {
    const ranked = nodes.map((node) => ({
        node,
        costs: [
            Number(node.name !== resumed),
            Number(!successors.includes(node.name)),
            replicaNodes.filter((name) => name === node.name).length,
            volumes.filter((volume) => volume.hostPath !== undefined && mayBeOn(node, volume)).length,
        ],
    }));
    ranked.sort((a, b) => a.costs.map((cost, index) => cost - (b.costs[index] ?? 0)).find(Boolean) ?? 0);
    return ranked.map(({ node }) => node);
}
