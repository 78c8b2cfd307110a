import type { Kube } from "../../adapters/kube";
import { readyPods } from "../../decide/workloads/recovery";
import type { ObservedWorkload } from "../../model/drains/workloads";

/**
 * Adds `createFailure` if the workload lacks a pod, and has all its Ready pods on this Node. Only their own ReplicaSets
 * count, because that of a stuck rollout has another template.
 */
export async function withCreateFailure(
    kube: Kube,
    workload: ObservedWorkload,
    nodeName: string,
): Promise<ObservedWorkload> {
    const ready = readyPods(workload);
    if (ready.length >= (workload.replicas ?? 0) || ready.some((pod) => pod.nodeName !== nodeName)) return workload;
    for (const owner of new Map(ready.map((pod) => [pod.owner?.name, pod.owner])).values()) {
        const replicaSet = owner?.kind === "ReplicaSet" ? await kube.workloads.findOwner(owner) : undefined;
        if (replicaSet?.createFailure !== undefined) return { ...workload, createFailure: replicaSet.createFailure };
    }
    return workload;
}
