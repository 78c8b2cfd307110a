/** Which pods get another Node after a failed replacement: the old one, or that of a corrected program. */
import type { PodEvent, WaitingContainer } from "../../model/drains/pod-start";
import { type DrainRecord, type ObservedWorkload, workloadName, type WorkloadPod } from "../../model/drains/workloads";
import { discountCrashLoops, keepsExiting, MAX_START_MS } from "./pod-outlook";
import { describeFault, findMountError, hasProgressed, hasPullError, isCsiTimeout, isUndecided } from "./pod-start";
import { applyMinReadyTime, readyPods } from "./recovery";
import { claimsOf } from "./volumes";

/** The kubelet's limit for one CSI call. It replaces `MAX_START_MS` once the program's own `drain.timeout` has passed. */
export const MOUNT_ATTEMPT_MS = 2 * 60_000;
/** The API server's default. For an older pod, the lack of events proves nothing. */
const EVENT_TTL_MS = 3_600_000;

export interface StartReport {
    readonly waiting: readonly WaitingContainer[];
    readonly events: readonly PodEvent[];
    /** For how long a mount without an error is only slow. */
    readonly slowMountMs?: number | undefined;
}

/** The pods that are Ready, and not just between two crashes. */
export function servingPods(workload: ObservedWorkload, now: number): WorkloadPod[] {
    return readyPods(discountCrashLoops(applyMinReadyTime(workload, now), now));
}

/** The pods on these Nodes of a workload that is down. */
export function selectCandidates(
    workload: ObservedWorkload,
    record: DrainRecord,
    nodeNames: readonly string[],
    now: number,
): WorkloadPod[] {
    const isDown = readyPods(discountCrashLoops(workload, now)).length === 0;
    return isDown ? selectStranded(workload, record, nodeNames, now) : [];
}

/** The unready pods on these Nodes of a workload below its baseline. None if its data may have left the old Node. */
export function selectStranded(
    workload: ObservedWorkload,
    record: DrainRecord,
    nodeNames: readonly string[],
    now: number,
): WorkloadPod[] {
    const discounted = discountCrashLoops(workload, now);
    if (readyPods(discounted).length >= workload.ready) return [];
    const relocated = [...(record.movedClaims ?? []), ...(record.claimsToRecreate ?? [])];
    if (relocated.some((claim) => claim.workload && workloadName(claim.workload) === workloadName(workload))) return [];
    const claims = [...record.lostClaims, ...relocated.map(({ namespace, name }) => `${namespace}/${name}`)];
    return discounted.pods.filter(
        (pod) =>
            pod.state !== "ended" &&
            pod.state !== "ready" &&
            nodeNames.includes(pod.nodeName ?? "") &&
            !claimsOf(pod).some((claim) => claims.includes(claim)),
    );
}

/** Why the pod does not start on its Node. Undefined while it is mounting, pulling, initialising or running. Not redacted. */
export function findStartFailure(pod: WorkloadPod, report: StartReport, now: number): string | undefined {
    const { waiting, events, slowMountMs = MAX_START_MS } = report;
    const pullError = waiting.find(hasPullError);
    if (pullError !== undefined) return describeFault(pullError);
    if (keepsExiting(pod, now) || waiting.some(({ reason }) => reason === "CrashLoopBackOff"))
        return (pod.isFailing ? pod.problem : undefined) ?? "it keeps exiting";
    if (pod.hasStarted || !waiting.every(isUndecided)) return undefined;
    const mountError = findMountError(events);
    const age = now - (pod.acceptedAt ?? pod.createdAt);
    // A slow mount looks like one that hangs, and would start over on another Node.
    if ((mountError === undefined || isCsiTimeout(mountError)) && age < slowMountMs) return undefined;
    if (mountError !== undefined) return describeFault(mountError);
    const isSilent = pod.claims.length > 0 && !hasProgressed(events) && age < EVENT_TTL_MS;
    return isSilent ? "the kubelet has not mounted its volumes" : undefined;
}
