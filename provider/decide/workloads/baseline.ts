/**
 * Which pods must be Ready again after a drain, and how many. A workload's "baseline" is its number of Ready pods before
 * the run changed anything. It is saved in a `DrainRecord`, so that an earlier drain or attempt cannot lower it.
 */
import { omitUndefined } from "../../basics/omit-undefined";
import type { NodeObject } from "../../model/cluster";
import { matchesSelector } from "../../model/drains/selector";
import {
    type DisruptionBudget,
    type DrainRecord,
    type PreJoinRecord,
    type RecordedWorkload,
    workloadName,
    type WorkloadPod,
    isBuiltIn,
    type ObservedWorkload,
} from "../../model/drains/workloads";
import { isPinned } from "./placement";

/** Kubernetes truncates timestamps to seconds. */
const CLOCK_PRECISION_MS = 1000;
const HOUR_MS = 3_600_000;
/** After this time, a lower count may be unrelated to the drain or the join that was recorded. */
const RECORD_TTL_MS = 24 * HOUR_MS;
/**
 * The owners of pods that finish. The restart policy alone does not identify them: KubeVirt's virtual machines have
 * `restartPolicy: Never` too. A Spark driver's Pod owns its executors.
 */
const FINISHING_OWNER_KIND = /(Job|Workflow|Run|Runner|Build|^SparkApplication|^Pod)$/;

export function selectsPod(
    { namespace, selector }: DisruptionBudget,
    pod: { readonly namespace: string; readonly labels?: Readonly<Record<string, string>> },
): boolean {
    return namespace === pod.namespace && selector !== undefined && matchesSelector(pod.labels ?? {}, selector);
}

/** True for the pod of a batch job or a CI runner. */
export function isKnownToFinish({ owner, restartPolicy }: WorkloadPod): boolean {
    return restartPolicy !== "Always" && FINISHING_OWNER_KIND.test(owner?.kind ?? "");
}

/** True if the pod must be Ready again after its eviction: it serves, has an owner, and is not known to finish. */
export function shouldAwaitReplacement(pod: WorkloadPod, budgets: readonly DisruptionBudget[] = []): boolean {
    const { state, owner, hasReadinessCheck } = pod;
    if (state !== "ready" || owner === undefined || owner.kind === "Job") return false;
    if (hasReadinessCheck || !isKnownToFinish(pod)) return true;
    return budgets.some((budget) => selectsPod(budget, pod));
}

/**
 * True for a pod that an operator runs for this Node alone, such as Longhorn's instance manager. A pinned Deployment,
 * or a pod with a claim, is an application that the Node's removal would take down.
 */
export function belongsToNode(pod: WorkloadPod): boolean {
    return pod.owner !== undefined && !isBuiltIn(pod.owner) && pod.claims.length === 0 && isPinned(pod);
}

/** Adds what must be remembered of the workload's `awaited` pods, and takes its `released` pods off the baseline. */
export function withLeavingPods(
    workload: ObservedWorkload,
    awaited: readonly WorkloadPod[],
    released: readonly WorkloadPod[],
): ObservedWorkload {
    const isOwn = ({ uid }: WorkloadPod): boolean =>
        workload.pods.some((pod) => pod.uid === uid && pod.state === "ready");
    const pods = awaited.filter(isOwn);
    const finishing = pods.filter(({ restartPolicy }) => restartPolicy !== "Always");
    const mayBeBatch = pods.every(
        (pod) => finishing.includes(pod) && !pod.hasReadinessCheck && pod.claims.length === 0,
    );
    return {
        ...workload,
        ready: workload.ready - released.filter(isOwn).length,
        podLabels: awaited.find(({ uid }) => workload.pods.some((pod) => pod.uid === uid))?.labels,
        ...(finishing.length > 0 && {
            finishingUids: finishing.map(({ uid }) => uid),
            ...(mayBeBatch && { mayBeBatch }),
        }),
    };
}

/** True if an owner that created no pod after a drain has since created one that works. */
export function hasResumed({ pods }: ObservedWorkload, { writtenAt }: DrainRecord): boolean {
    return pods.some(({ state, createdAt }) => state === "ready" && createdAt >= writtenAt - CLOCK_PRECISION_MS);
}

export function isExpired({ writtenAt }: { readonly writtenAt: number }, now: number): boolean {
    return now - writtenAt >= RECORD_TTL_MS;
}

export interface EarlierCounts {
    readonly records: readonly DrainRecord[];
    /** The baselines of this run's earlier drains, by `workloadName`. */
    readonly runBaselines?: ReadonlyMap<string, number> | undefined;
    /** The Node's own record does not expire, because the Node has stayed out of service or is still to be erased. */
    readonly isUnfinished?: boolean | undefined;
}

export function findEarlierAttempt(
    nodeName: string,
    now: number,
    { records, isUnfinished = false }: EarlierCounts,
): DrainRecord | undefined {
    return records.find((record) => record.nodeName === nodeName && (isUnfinished || !isExpired(record, now)));
}

/**
 * Returns the baselines to record before a drain. Each current count is raised to the highest earlier one. For example,
 * if a failed drain left 2 of 3 pods Ready, the retry still waits for 3. Another Node's record counts for an hour.
 */
export function workloadsToRecord(
    { nodeName, writtenAt, workloads }: Pick<DrainRecord, "nodeName" | "writtenAt" | "workloads">,
    earlier: EarlierCounts,
): RecordedWorkload[] {
    const nodeWorkloads = [...(findEarlierAttempt(nodeName, writtenAt, earlier)?.workloads ?? []), ...workloads];
    const recentRecords = earlier.records.filter((record) =>
        record.isUnrecovered ? !isExpired(record, writtenAt) : writtenAt - record.writtenAt < HOUR_MS,
    );
    const counts = [...nodeWorkloads, ...recentRecords.flatMap((record) => record.workloads)];
    const highestCount = (name: string): number =>
        Math.max(
            earlier.runBaselines?.get(name) ?? 0,
            ...counts.filter((entry) => workloadName(entry) === name).map(({ ready }) => ready),
        );
    const workloadsByName = new Map(nodeWorkloads.map((entry) => [workloadName(entry), entry]));
    return [...workloadsByName].map(([name, workload]) => toRecorded({ ...workload, ready: highestCount(name) }));
}

/** Omits the pods and other current values of an `ObservedWorkload`. */
export function toRecorded(workload: RecordedWorkload): RecordedWorkload {
    const { apiVersion, kind, namespace, name, ready, isScalable, podLabels, finishingUids, mayBeBatch } = workload;
    return {
        apiVersion,
        kind,
        namespace,
        name,
        ready,
        isScalable,
        ...omitUndefined({ podLabels, finishingUids, mayBeBatch }),
    };
}

/** True if the record belongs to a replacement that is still going on, so that another join must not overwrite it. */
export function isReplacementUnfinished(record: PreJoinRecord | undefined, leaving: readonly NodeObject[]): boolean {
    return leaving.some(({ uid }) => record?.leavingUids.includes(uid));
}
