/** Unless the program sets `drain.timeout`, a wait does not time out over a pod that is merely slow to start. */
import type { Deadline } from "../../basics/deadline";
import { unmanagedWorkers } from "../../decide/state/other-nodes";
import { replacementTimeLeft, startTimeLeft } from "../../decide/workloads/pod-outlook";
import type { WorkloadPod } from "../../model/workloads";
import type { Operation } from "../operation";

/** Bridges the gap between one pod's readiness and the start of the next. */
const EXTENSION_MS = 60_000;
/** Ends the wait for an owner that keeps replacing its pods. */
const MAX_WAIT_MS = 2 * 3_600_000;

/** Postpones a deadline that is near while one of the awaited pods is starting without a fault, or is on a terminated instance. Call it in each poll. */
export async function allowSlowStarts(
    { cluster: { kube }, clusterFacts, hasExplicitDrainTimeout = true }: Operation,
    deadline: Deadline,
    awaitedPods: () => readonly WorkloadPod[] | Promise<readonly WorkloadPod[]>,
): Promise<void> {
    if (hasExplicitDrainTimeout || deadline.remaining > EXTENSION_MS || deadline.elapsed > MAX_WAIT_MS) return;
    const nodes = unmanagedWorkers(clusterFacts).length === 0 ? [] : await kube.nodes();
    const group = unmanagedWorkers({ ...clusterFacts, nodes });
    for (const pod of await awaitedPods()) {
        const timeLeft = Math.max(startTimeLeft(pod, kube.now()), replacementTimeLeft(pod, group, kube.now()));
        deadline.extendTo(Math.min(timeLeft, EXTENSION_MS));
    }
}
