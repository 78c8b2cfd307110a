import type { Kube } from "../../adapters/kube";
import { findStartFailure } from "../../decide/workloads/put-back";
import type { WorkloadPod } from "../../model/drains/workloads";

export interface StartFailure {
    readonly pod: WorkloadPod;
    /** Not redacted. */
    readonly cause: string;
}

/** The pods that cannot pull an image, cannot mount a volume, or keep exiting. */
export async function readStartFailures(
    kube: Kube,
    pods: readonly WorkloadPod[],
    slowMountMs?: number,
): Promise<StartFailure[]> {
    const failures: StartFailure[] = [];
    for (const pod of pods) {
        const waiting = await kube.podStarts.waitingContainersOf(pod);
        const events = pod.hasStarted ? [] : await kube.podStarts.eventsOf(pod);
        const cause = waiting && findStartFailure(pod, { waiting, events, slowMountMs }, kube.now());
        if (cause !== undefined) failures.push({ pod, cause });
    }
    return failures;
}
