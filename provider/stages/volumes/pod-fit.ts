import { findMisfit, type Surroundings } from "../../decide/workloads/placement";
import type { NodeObject } from "../../model/cluster";
import type { WorkloadPod } from "../../model/drains/workloads";
import type { Operation } from "../operation";
import { nodePodsReader, type NodePodsReader, withListedRequests } from "../workloads/fit-reader";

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
