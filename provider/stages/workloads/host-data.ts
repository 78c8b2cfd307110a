/** Asks a leaving host which of the directories that pods and volumes refer to have files. Only reads. */
import type { HostVolumes } from "../../adapters/host/host-volumes";
import { Deadline } from "../../basics/deadline";
import { MAY_PASS, recover } from "../../basics/errors";
import { isStandIn, mayHaveBeenOn, pinnedTo } from "../../decide/workloads/deleted-node";
import {
    type HostData,
    type HostPathData,
    isOperatorsServer,
    isProtected,
    isSystemPath,
    selectMovedPods,
} from "../../decide/workloads/host-data";
import { protectsWorkloads } from "../../decide/workloads/protection";
import { isLocalTo, mayBeDeletedWithNode, mayBeOn, survivesReinstall } from "../../decide/workloads/volumes";
import type { NodeObject } from "../../model/cluster";
import { type PersistentVolume, workloadName, type WorkloadPod } from "../../model/drains/workloads";
import { hasHook } from "../hooks";
import type { Operation } from "../operation";
import { WorkloadReader } from "./reader";

const DIRECTORY_SECONDS = 20;

export async function readHostData(operation: Operation, node: NodeObject): Promise<HostData> {
    const host = await operation.volumesOf(node);
    const [hostPaths, releasedVolumes] = await Promise.all([
        readHostPaths(operation, node, host),
        readReleasedVolumes(operation, node, host),
    ]);
    return { hostPaths, releasedVolumes };
}

/** Rook, for example, can be told in `hooks.beforeRemove` to retire the node's monitor. */
function checksHostPathsAfterHook(operation: Operation): boolean {
    return protectsWorkloads(operation.handover) && hasHook(operation, "beforeRemove");
}

async function readHostPaths(
    operation: Operation,
    node: NodeObject,
    host: HostVolumes | undefined,
): Promise<HostPathData[]> {
    const { cluster, handover, inputs } = operation;
    // The machine joins again, and its reset deletes no application's files.
    if (handover?.pendingSuccessor?.keepsVolumes === true) return [];
    const { workloads } = cluster.kube;
    // The pods of a Node that is deleted, down or cordoned may have been recreated elsewhere, without their files.
    const mayHaveLostPods = host !== undefined && (!node.ready || node.unschedulable);
    const pods = await (mayHaveLostPods ? workloads.allPods() : workloads.podsOn(node.name));
    const isHere = (pod: WorkloadPod): boolean => pod.nodeName === node.name;
    const users = [...selectMovedPods(node, pods), ...pods.filter(isHere)]
        .filter(({ ownerKind, mirror }) => ownerKind !== "DaemonSet" && !mirror)
        .flatMap((pod) => (pod.writableHostPaths ?? []).map((path) => ({ path, pod })))
        .filter(({ path }) => !isSystemPath(path, inputs));
    // One pod stands for all of its owner's, preferably one on this Node.
    const distinct = new Map(users.map((user) => [`${user.path} ${ownerNameOf(user.pod)}`, user]));
    const reader = new WorkloadReader(workloads);
    const hasDataByPath = new Map<string, boolean | undefined>();
    const found: HostPathData[] = [];
    for (const { path, pod } of distinct.values()) {
        if (!hasDataByPath.has(path)) hasDataByPath.set(path, await hasData(host, path));
        if (hasDataByPath.get(path) === false) continue;
        const [workload] = await reader.observeWorkloadsOf([pod]);
        const isServer = isOperatorsServer(pod, workload);
        const neighbours = isServer ? await workloads.podsInNamespace(pod.namespace, []) : [];
        const use = { path, pod, workload, neighbours };
        const awaitsHook = (isServer || workload?.controller !== undefined) && checksHostPathsAfterHook(operation);
        if (isHere(pod) || isProtected(use, node.name))
            found.push({ ...use, awaitsHook, isConfirmed: hasDataByPath.get(path) === true });
    }
    return found;
}

function ownerNameOf({ owner, uid }: WorkloadPod): string {
    return owner === undefined ? uid : workloadName(owner);
}

async function readReleasedVolumes(
    { cluster, clusterFacts: { nodes }, handover, inputs }: Operation,
    node: NodeObject,
    host: HostVolumes | undefined,
): Promise<PersistentVolume[]> {
    const erasedDirectories = [inputs.dataDir, inputs.kubeletRootDir ?? inputs.dataDir];
    const isKept = (volume: PersistentVolume): boolean =>
        handover?.pendingSuccessor?.keepsVolumes === true &&
        survivesReinstall(volume, erasedDirectories) &&
        !mayBeDeletedWithNode(volume, node);
    const released = (await cluster.kube.storage.volumes()).filter(
        (volume) => volume.isRetained && volume.isReleased && !isKept(volume),
    );
    if (isStandIn(node)) return locateVolumes(released, node, nodes, host);
    const others = nodes.filter(({ name }) => name !== node.name);
    return withData(
        host,
        released.filter((volume) => mayBeOn(node, volume) && isLocalTo(node, volume, others)),
    );
}

/** The volumes that may have data on the host of a deleted Node, with an affinity for its stand-in. */
export async function locateVolumes(
    volumes: readonly PersistentVolume[],
    standIn: NodeObject,
    nodes: readonly NodeObject[],
    host: HostVolumes | undefined,
): Promise<PersistentVolume[]> {
    const candidates = volumes.filter((volume) => mayHaveBeenOn(standIn, volume, nodes));
    return (await withData(host, candidates)).map((volume) => pinnedTo(standIn, volume));
}

/** A device or a CSI volume cannot be checked, and counts. */
export async function withData<Volume extends PersistentVolume>(
    host: HostVolumes | undefined,
    volumes: readonly Volume[],
): Promise<Volume[]> {
    const found: Volume[] = [];
    for (const volume of volumes) {
        const { hostPath, isBlock } = volume;
        if (hostPath === undefined || isBlock || (await hasData(host, hostPath)) !== false) found.push(volume);
    }
    return found;
}

/** Whether the host's own disks have a file at or below the path. Undefined if that cannot be checked. */
async function hasData(host: HostVolumes | undefined, path: string): Promise<boolean | undefined> {
    if (host === undefined) return undefined;
    const search = host.hasLocalFiles(path, Deadline.afterSeconds(DIRECTORY_SECONDS));
    return recover(search, [...MAY_PASS, "command-failed"], () => undefined);
}
