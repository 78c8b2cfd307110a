import { TimeoutError } from "../../basics/errors";
import { shortList } from "../../basics/text";
import { protectsWorkloads } from "../../decide/workloads/recovery-rules";
import { qualifiedName } from "../../model/workloads";
import type { Operation } from "../operation";
import { type Outcome, withWarning } from "../stage";
import { isRecoveryWaived, overrideCommand } from "../workloads/overrides";
import { listEvictablePods } from "../workloads/recovery";
import { hasLocalData } from "../workloads/volumes";

/**
 * Runs `wait`, a step of a node's drain. If the step times out, the input `drain.onFailure` decides: `fail` rethrows
 * the error, and `continue` turns the error into a warning. Even with `continue`, `assertMayContinue` can throw to stop
 * the node's removal.
 */
export async function withDrainPolicy(
    { inputs }: Operation,
    wait: () => Promise<Outcome>,
    assertMayContinue?: (error: TimeoutError) => Promise<void>,
): Promise<Outcome> {
    try {
        return await wait();
    } catch (error) {
        if (!(error instanceof TimeoutError) || inputs.drain.onFailure === "fail") throw error;
        await assertMayContinue?.(error);
        return withWarning(
            `drain incomplete, removing the node anyway (drain.onFailure is continue): ${error.details.what}`,
        );
    }
}

/**
 * Stops the removal if a pod that could not be evicted has data on the host, because that data may be the last replica.
 */
export async function protectUnevictedPodData(operation: Operation, error: TimeoutError): Promise<void> {
    const { cluster, handover, inputs, nodeName } = operation;
    // `handover` describes the circumstances of the removal. Data is not protected on a broken node or in a `pulumi
    // destroy`. The user can also waive the protection, with `PULUMI_MKE_ACCEPT_DEGRADED` or by setting
    // `drain.onFailure: "continue"` explicitly.
    if (!protectsWorkloads(handover) || isRecoveryWaived(operation)) return;
    const podsWithLocalData: string[] = [];
    for (const pod of await listEvictablePods(cluster.kube, nodeName, inputs.drain))
        if (pod.state !== "ended" && (await hasLocalData(cluster.kube, pod)))
            podsWithLocalData.push(qualifiedName(pod));
    if (podsWithLocalData.length === 0) return;
    throw error.withAddedAdvice(
        `The node stays, because it holds data of ${shortList(podsWithLocalData)}. To erase it regardless, run ${overrideCommand(operation)}.`,
        "workloads",
    );
}
