import { findMisfit, type Surroundings } from "../../decide/workloads/placement";
import type { NodeObject } from "../../model/cluster";
import type { WorkloadPod } from "../../model/drains/workloads";
import type { Operation } from "../operation";
import { withListedRequests } from "../workloads/fit-reader";

/** Why `users` could not move from the operation's Node to `node`. `pods` are those of their namespace. */
export async function readMisfit(
    { cluster: { kube }, nodeName }: Operation,
    users: readonly WorkloadPod[],
    node: NodeObject,
    { nodes, pods }: Pick<Surroundings, "nodes" | "pods">,
): Promise<string | undefined> {
    const [podsThere, allocatable] = await Promise.all([
        kube.workloads.podsOn(node.name),
        kube.workloads.allocatableOn(node.name),
    ]);
    const allPods = [...new Map([...podsThere, ...pods].map((pod) => [pod.uid, pod])).values()];
    const moving = await withListedRequests(kube, users, nodeName);
    return findMisfit(moving, node, { nodes, pods: allPods, allocatable, source: nodeName });
}
