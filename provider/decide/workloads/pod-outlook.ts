/** What a pod's status shows about its near future: whether to wait for it, and whether to count on it. */
import type { NodeObject } from "../../model/cluster";
import {
    type Crash,
    type GracePeriod,
    hasFinished,
    type ObservedWorkload,
    type WorkloadPod,
} from "../../model/drains/workloads";

const MINUTE_MS = 60_000;
export const MAX_START_MS = 15 * MINUTE_MS;
/** After a run of this length, the kubelet forgets a container's earlier crashes. */
const STABLE_RUN_MS = 10 * MINUTE_MS;
const BRIEF_RUN_MS = 10_000;
/** Longer than the kubelet's longest back-off, so that the pod has had another attempt. */
const RETRIED_MS = 6 * MINUTE_MS;
/** A new pod may crash a few times until its dependencies are up. */
const SETTLED_MS = 2 * MINUTE_MS;
/** By default, a pod tolerates a NotReady Node for 5 minutes. */
const REPLACED_MS = 6 * MINUTE_MS;

interface DeletedPod {
    readonly deleting: boolean;
    readonly phase: string;
    readonly claims?: readonly string[];
    readonly gracePeriod?: GracePeriod;
}

/**
 * True if only the API object is left of a deleted pod. The kubelet reports a terminal phase once no container can be
 * running, and cuts the grace period to 0 once it has also unmounted the volumes.
 */
export function isGone({ deleting, phase, claims = [], gracePeriod }: DeletedPod): boolean {
    const mayHaveMounts = claims.length > 0 && gracePeriod !== undefined && gracePeriod.endsAt > gracePeriod.startsAt;
    return deleting && hasFinished({ phase }) && !mayHaveMounts;
}

/** How many more milliseconds the pod may take to become Ready. 0 unless it is starting on a Node without a fault. */
export function startTimeLeft(pod: WorkloadPod, now: number): number {
    const { state, nodeName, isFailing, crashes, createdAt, acceptedAt = createdAt } = pod;
    const hasFault = isFailing || crashes.some(({ isRepeated }) => isRepeated);
    if (state !== "starting" || nodeName === undefined || hasFault) return 0;
    return Math.max(0, acceptedAt + MAX_START_MS - now);
}

/** True if waiting is not expected to make the pod Ready, not even between two crashes. */
export function staysDown(pod: WorkloadPod, now: number): boolean {
    const { state, isFailing, crashes, hasReadinessCheck, readySince, createdAt, acceptedAt = createdAt } = pod;
    if (pod.awaitsFinalizers) return now - readySince >= RETRIED_MS;
    if (state !== "starting" || !isFailing || now - acceptedAt < SETTLED_MS) return false;
    // Without a readiness check, even the briefest run can make the pod Ready.
    const crashesAtOnce =
        hasReadinessCheck && crashes.some(({ isRepeated, uptimeMs }) => isRepeated && uptimeMs < BRIEF_RUN_MS);
    return crashesAtOnce || now - readySince >= RETRIED_MS;
}

function hasOutlived({ runningSince = 0 }: WorkloadPod, uptimeMs: number, now: number): boolean {
    return now - runningSince >= Math.min(2 * uptimeMs + BRIEF_RUN_MS, STABLE_RUN_MS);
}

/** The repeated crashes that the pod has not got over. */
function crashLoopsOf(pod: WorkloadPod, now: number): Crash[] {
    return pod.crashes
        .filter(({ isRepeated, uptimeMs }) => isRepeated && uptimeMs < STABLE_RUN_MS)
        .filter(({ uptimeMs }) => pod.isFailing || !hasOutlived(pod, uptimeMs, now));
}

export function keepsExiting(pod: WorkloadPod, now: number): boolean {
    return crashLoopsOf(pod, now).length > 0;
}

/**
 * Treats a pod that is only Ready between two crashes as not Ready. That is a pod that has not yet run twice as long as
 * the crash-looping pods of its owner do. A pod with a claim always counts, because its readiness vouches for data.
 */
export function discountCrashLoops(workload: ObservedWorkload, now: number): ObservedWorkload {
    const loops = workload.pods.flatMap((pod) =>
        crashLoopsOf(pod, now).map(({ uptimeMs }) => ({ uptimeMs, ownerName: pod.owner?.name })),
    );
    const isBetweenCrashes = (pod: WorkloadPod): boolean =>
        pod.state === "ready" &&
        pod.claims.length === 0 &&
        loops.some(({ uptimeMs, ownerName }) => ownerName === pod.owner?.name && !hasOutlived(pod, uptimeMs, now));
    // An ordered StatefulSet goes by the readiness of the moment.
    const discounted = workload.isOrdered === true ? [] : workload.pods.filter(isBetweenCrashes);
    return {
        ...workload,
        ready: workload.ready - discounted.length,
        pods: workload.pods.map((pod) => (discounted.includes(pod) ? { ...pod, state: "starting" } : pod)),
    };
}

/** How many more milliseconds Kubernetes may take to replace a pod on a NotReady Node of `group`. 0 for any other pod. */
export function replacementTimeLeft({ nodeName }: WorkloadPod, group: readonly NodeObject[], now: number): number {
    const node = group.find(({ name, ready }) => name === nodeName && !ready);
    return node === undefined ? 0 : Math.max(0, node.readySince + REPLACED_MS - now);
}
