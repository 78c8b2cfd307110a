/** One sample may tighten a check, but never loosen it. So a fault excuses something only once it has outlasted a glitch. */
import type { SystemPod } from "../../model/checks/system-pods";
import type { WorkloadPod } from "../../model/drains/workloads";

/** Longer than a restart of k0s, of sshd or of a container. */
export const GLITCH_MS = 30_000;
/** A new pod's Ready condition is first set within this time, which does not mean that the pod was ever Ready. */
const ADMISSION_MS = 10_000;
/** A container that crashes sooner is in a crash loop. */
const STEADY_RUN_MS = 60_000;

/** True if the pod worked until a moment ago, and may work again in a moment. */
export function hasJustFailed(pod: SystemPod, now: number): boolean {
    const { deleting, ready, createdAt = 0, readySince = 0, uptimeBeforeCrashMs = Infinity } = pod;
    if (deleting || uptimeBeforeCrashMs < STEADY_RUN_MS) return false;
    return ready ? isRecent(pod.restartedAt ?? 0, now) : hasJustLostReadiness(createdAt, readySince, now);
}

/** The same for the pod of an application. */
export function hasJustBecomeUnready({ state, createdAt, readySince, crashes }: WorkloadPod, now: number): boolean {
    const isCrashLooping = crashes.some(({ uptimeMs }) => uptimeMs < STEADY_RUN_MS);
    return state === "starting" && !isCrashLooping && hasJustLostReadiness(createdAt, readySince, now);
}

function hasJustLostReadiness(createdAt: number, readySince: number, now: number): boolean {
    return readySince - createdAt > ADMISSION_MS && isRecent(readySince, now);
}

/** The kubelet's clock may be ahead of `now`. */
function isRecent(time: number, now: number): boolean {
    return Math.abs(now - time) < GLITCH_MS;
}
