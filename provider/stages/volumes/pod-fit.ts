import { findVolumeConflict } from "../../decide/workloads/move-targets";
import { findMisfit, type Surroundings } from "../../decide/workloads/placement";
import { claimsOf } from "../../decide/workloads/volumes";
import type { NodeObject } from "../../model/cluster";
import type { PlannedMove } from "../../model/drains/volume-moves";
import { hasFinished, type PersistentVolume, type WorkloadPod } from "../../model/drains/workloads";
import type { Operation } from "../operation";
import { nodePodsReader, type NodePodsReader, withListedRequests } from "../workloads/fit-reader";

export const NO_TARGET_ADVICE =
    "Add or prepare a node that stays, and that can take the pod and its volumes. Then repeat the command.";

/** What decides whether a Node can take a move. `pods` are those of the moving volumes' namespaces. */
interface MoveSurroundings extends Pick<Surroundings, "nodes" | "pods"> {
    readonly volumes: readonly PersistentVolume[];
}

export async function readNamespacePods({ cluster }: Operation, namespaces: readonly string[]): Promise<WorkloadPod[]> {
    const lists = [...new Set(namespaces)].map((name) => cluster.kube.workloads.podsInNamespace(name, []));
    return (await Promise.all(lists)).flat();
}

/** `claims` have the form `namespace/name`. */
export function usersOf(claims: readonly string[], pods: readonly WorkloadPod[]): WorkloadPod[] {
    return pods.filter((pod) => !hasFinished(pod) && claimsOf(pod).some((claim) => claims.includes(claim)));
}

/** Why `node` cannot take the volumes and their pods. The plan and every recheck ask this. */
export async function readTargetMisfit(
    operation: Operation,
    { volumes, users }: Pick<PlannedMove, "volumes" | "users">,
    node: NodeObject,
    around: MoveSurroundings,
    podsOn?: NodePodsReader,
): Promise<string | undefined> {
    const misfit = await readMisfit(operation, users, node, around, podsOn);
    return misfit ?? findVolumeConflict(volumes, users, node, around.volumes);
}

/** Why `users` could not move from the operation's Node to `node`. `pods` are those of their namespace. */
export async function readMisfit(
    { cluster: { kube }, nodeName }: Operation,
    users: readonly WorkloadPod[],
    node: NodeObject,
    { nodes, pods }: Pick<Surroundings, "nodes" | "pods">,
    podsOn: NodePodsReader = nodePodsReader(kube),
): Promise<string | undefined> {
    const misfitIfEmpty = findMisfit(users, node, { nodes, pods: [] });
    if (misfitIfEmpty !== undefined) return misfitIfEmpty;
    const allPods = [...new Map([...(await podsOn(node.name)), ...pods].map((pod) => [pod.uid, pod])).values()];
    const moving = await withListedRequests(kube, users, nodeName);
    return findMisfit(moving, node, { nodes, pods: allPods, allocatable: node.allocatable ?? {}, source: nodeName });
}
