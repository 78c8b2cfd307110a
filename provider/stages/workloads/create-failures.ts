import type { Kube } from "../../adapters/kube";
import { responseOf } from "../../adapters/kube/errors";
import { throwIfCancelled } from "../../basics/cancel-scope";
import { Deadline } from "../../basics/deadline";
import { API_ERROR, reasonOf, recover } from "../../basics/errors";
import { readyPods } from "../../decide/workloads/recovery";
import type { ObservedWorkload, ReplicaFailure, WorkloadPod } from "../../model/drains/workloads";
import { STAGE, type Subject } from "./refuse-losses";

export type DrainedNode = Pick<Subject, "inputs" | "nodeName" | "isDryRun">;

/**
 * Adds `replicaFailure` and `createFailure` to the workloads that have all their Ready pods on this Node. A ReplicaSet that
 * lacks no pod reports a failure only after the eviction, so its next pod is created as a dry run. That calls admission
 * webhooks, which a preview must not.
 */
export async function withCreateFailures(
    kube: Kube,
    { inputs, nodeName, isDryRun = false }: DrainedNode,
    workloads: readonly ObservedWorkload[] = [],
): Promise<readonly ObservedWorkload[]> {
    const deadline = Deadline.afterSeconds(inputs.timeouts.api);
    const tryNextPod = async (pod: WorkloadPod): Promise<string | undefined> => {
        throwIfCancelled(STAGE);
        if (deadline.expired) return "not tried within `timeouts.api`";
        const admitted = kube.podStarts.dryRunNextPod(pod).then(() => undefined);
        return recover(admitted, API_ERROR, (error) => responseOf(error)?.reason ?? reasonOf(error));
    };
    // The Deployment's own condition may be that of a stuck rollout, which says nothing about the pods that work.
    const readFailure = async ({ owner }: WorkloadPod): Promise<ReplicaFailure | undefined> =>
        owner?.kind === "ReplicaSet" ? (await kube.workloads.findOwner(owner))?.replicaFailure : undefined;
    const withFailures = async (workload: ObservedWorkload): Promise<ObservedWorkload> => {
        const ready = readyPods(workload);
        const [pod] = ready;
        if (pod === undefined || ready.some((one) => one.nodeName !== nodeName)) return workload;
        const replicaFailure = ready.length === workload.replicas ? undefined : await readFailure(pod);
        return { ...workload, replicaFailure, createFailure: isDryRun ? undefined : await tryNextPod(pod) };
    };
    const checked: ObservedWorkload[] = [];
    for (const workload of workloads) checked.push(await withFailures(workload));
    return checked;
}
