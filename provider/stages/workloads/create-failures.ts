import { responseOf } from "../../adapters/kube/errors";
import { throwIfCancelled } from "../../basics/cancel-scope";
import { Deadline } from "../../basics/deadline";
import { API_ERROR, reasonOf, recover } from "../../basics/errors";
import { readyPods } from "../../decide/workloads/recovery";
import type { ObservedWorkload } from "../../model/drains/workloads";
import { STAGE, type Subject } from "./refuse-losses";

/**
 * Adds `createFailure` to the workloads that have all their Ready pods on this Node. A ReplicaSet reports `FailedCreate`
 * only after the eviction, so its next pod is created as a dry run. That calls admission webhooks, which a preview must not.
 */
export async function withCreateFailures(
    { cluster: { kube }, inputs, nodeName, isDryRun = false }: Subject,
    workloads: readonly ObservedWorkload[] = [],
): Promise<readonly ObservedWorkload[]> {
    if (isDryRun) return workloads;
    const deadline = Deadline.afterSeconds(inputs.timeouts.api);
    const findFailure = async (workload: ObservedWorkload): Promise<string | undefined> => {
        const ready = readyPods(workload);
        if (ready[0] === undefined || ready.some((pod) => pod.nodeName !== nodeName)) return undefined;
        throwIfCancelled(STAGE);
        if (deadline.expired) return "not tried within `timeouts.api`";
        const admitted = kube.podStarts.dryRunNextPod(ready[0]).then(() => undefined);
        return recover(admitted, API_ERROR, (error) => responseOf(error)?.reason ?? reasonOf(error));
    };
    const checked: ObservedWorkload[] = [];
    for (const workload of workloads) {
        const createFailure = await findFailure(workload);
        checked.push(createFailure === undefined ? workload : { ...workload, createFailure });
    }
    return checked;
}
