/** Unless the program sets `drain.timeout`, a wait does not time out over a pod that is merely slow to start. */
import { type Deadline, type PollResult, waitFor, type WaitOptions } from "../../basics/deadline";
import { unmanagedWorkers } from "../../decide/health/other-nodes";
import { isPinned } from "../../decide/workloads/placement";
import { replacementTimeLeft, startTimeLeft } from "../../decide/workloads/pod-outlook";
import { keepsFailingToMount } from "../../decide/workloads/pod-start";
import type { WorkloadPod } from "../../model/drains/workloads";
import type { Operation } from "../operation";
import { recoveryAdvice } from "./overrides";

/** Bridges the gap between one pod's readiness and the start of the next. */
const EXTENSION_MS = 60_000;
/** Ends the wait for an owner that keeps replacing its pods. */
const MAX_WAIT_MS = 2 * 3_600_000;

export type PodPollResult<T> =
    | { readonly done: T }
    | {
          readonly pendingReason: string;
          readonly awaitedPods?: () => readonly WorkloadPod[] | Promise<readonly WorkloadPod[]>;
          /** The result if the time is up. Without it, the wait then fails. */
          readonly atTimeout?: { readonly done: T } | false;
      };

/** `waitFor` for the workloads of a drain. By default, Ctrl-C can abort it. */
export function waitForDrainedPods<T>(
    operation: Operation,
    options: Omit<WaitOptions<T>, "poll">,
    pollPods: () => Promise<PodPollResult<T>>,
): Promise<T> {
    const poll = async (): Promise<PollResult<T>> => {
        const result = await pollPods();
        if ("done" in result) return result;
        if (result.awaitedPods) await allowSlowStarts(operation, options.deadline, result.awaitedPods);
        return options.deadline.expired && result.atTimeout ? result.atTimeout : result;
    };
    const defaults = { host: operation.nodeName, interval: 1000, isReversible: true, concern: "workloads" } as const;
    return waitFor({ ...defaults, advice: recoveryAdvice(operation), ...options, poll });
}

/** Postpones a deadline that is near while one of the awaited pods is starting without a fault, or is on a terminated instance. Call it in each poll. */
export async function allowSlowStarts(
    { cluster: { kube }, clusterFacts, handover, hasExplicitDrainTimeout, nodeName }: Operation,
    deadline: Deadline,
    awaitedPods: () => readonly WorkloadPod[] | Promise<readonly WorkloadPod[]>,
): Promise<void> {
    if (hasExplicitDrainTimeout || deadline.remaining > EXTENSION_MS || deadline.elapsed > MAX_WAIT_MS) return;
    const nodes = unmanagedWorkers(clusterFacts).length === 0 ? [] : await kube.nodes();
    const group = unmanagedWorkers({ ...clusterFacts, nodes });
    for (const pod of await awaitedPods()) {
        // A pod with `spec.nodeName` seems to be starting even after its Node has been deleted.
        if (handover !== undefined && pod.nodeName === nodeName && isPinned(pod)) continue;
        const timeLeft = Math.max(startTimeLeft(pod, kube.now()), replacementTimeLeft(pod, group, kube.now()));
        // A mount error is a fault that the pod's status does not show. In a replacement, the old node can end the outage.
        const mayBeMounting = timeLeft > 0 && !pod.hasStarted && handover?.kind === "replacement";
        if (mayBeMounting && keepsFailingToMount(await kube.podStarts.eventsOf(pod))) continue;
        deadline.extendTo(Math.min(timeLeft, EXTENSION_MS));
    }
}
