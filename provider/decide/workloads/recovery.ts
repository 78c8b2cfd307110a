/**
 * Decides whether the workloads that a drain evicted have recovered (safety.md 38).
 *
 * Before a drain, the number of Ready pods of each workload on the Node is saved in the cluster, in a `DrainRecord`. If
 * a Deployment had 3 Ready pods then and has 2 now, it has a "shortfall". The record's `lostClaims` are the
 * PersistentVolumeClaims whose volumes are lost with the Node.
 *
 * In an `ObservedWorkload`, `ready` is the count from before the drain, while `pods` and `replicas` are current.
 * `replicas` is undefined if the pods' owner is of an unknown kind, such as an operator's custom resource.
 */
import type { NodeObject } from "../../model/cluster";
import { findNodeByName } from "../../model/node-lookup";
import {
    type DrainRecord,
    type RecordedWorkload,
    type ObservedWorkload,
    workloadName,
    type WorkloadPod,
} from "../../model/workloads";
import { claimsOf } from "./volumes";

/**
 * How long the Ready counts recorded before a drain remain valid: `sameNode` for a drain of this Node, `otherNode` for
 * a drain of another Node. After that time, a lower count may be unrelated to the drain.
 */
const DRAIN_RECORD_TTL_MS = { sameNode: 86_400_000, otherNode: 3_600_000 };
/** How long a pod must stay Ready to count. Without a readiness probe, even a crashing container is briefly Ready. */
const MIN_READY_SECONDS = 3;
const TOPOLOGY_SPREAD_MESSAGE = /didn't match pod topology spread constraints(?! \(missing)/;

/**
 * Why a workload lacks Ready pods.
 *
 * - `starting`: pods are being created or started, or they are failing.
 * - `unschedulable`: the scheduler finds no Node.
 * - `spread`: a topology spread constraint counts the cordoned Node, until that Node is deleted.
 * - `not-evicted`: the pods still run on the Node that leaves, for example because of a PodDisruptionBudget.
 * - `lost-volume`: the pods need volumes that no remaining Node can use.
 * - `not-recreated`: an owner of an unknown kind creates no pod. It may have been deleted or scaled down.
 */
export type ShortfallCause = "starting" | "unschedulable" | "spread" | "not-evicted" | "lost-volume" | "not-recreated";

export interface Shortfall {
    readonly workload: string;
    readonly cause: ShortfallCause;
    /** Quotes the scheduler or the kubelet. Not redacted. */
    readonly what: string;
}

export function readyPods({ pods }: Pick<ObservedWorkload, "pods">): WorkloadPod[] {
    return pods.filter(({ state }) => state === "ready");
}

/**
 * True if the pod's replacement must be awaited after an eviction. Nothing recreates a bare pod, and a Job's pod need
 * not become Ready again.
 */
export function shouldAwaitReplacement({ state, owner, runsToCompletion }: WorkloadPod): boolean {
    return state === "ready" && owner !== undefined && owner.kind !== "Job" && !runsToCompletion;
}

/** Treats a pod that has only just become Ready as still starting, unless its UID is in `exemptUids`. */
export function applyMinReadyTime(
    workload: ObservedWorkload,
    now: number,
    exemptUids?: ReadonlySet<string>,
): ObservedWorkload {
    const minReadyMs = Math.max(MIN_READY_SECONDS, workload.minReadySeconds ?? 0) * 1000;
    const isNewlyReady = ({ uid, state, readySince }: WorkloadPod): boolean =>
        exemptUids?.has(uid) !== true && state === "ready" && Math.abs(now - readySince) < minReadyMs;
    const problem = "it has only just passed its readiness check";
    return {
        ...workload,
        pods: workload.pods.map((pod) => (isNewlyReady(pod) ? { ...pod, state: "starting", problem } : pod)),
    };
}

/**
 * Returns the Ready counts to record before a drain. An earlier attempt, or another Node's recent drain, may already
 * have lowered the current counts. So each count is raised to the highest unexpired value in `records`. For example, if
 * a failed drain left 2 of 3 pods Ready, the retry still waits for 3.
 *
 * `isCordoned` means that the Node has stayed out of service since the earlier attempt. That attempt's record then does
 * not expire.
 */
export function workloadsToRecord(
    { nodeName, writtenAt, workloads }: Pick<DrainRecord, "nodeName" | "writtenAt" | "workloads">,
    records: readonly DrainRecord[],
    isCordoned = false,
): RecordedWorkload[] {
    const earlierAttempt = records.find(
        (record) =>
            record.nodeName === nodeName && (isCordoned || writtenAt - record.writtenAt < DRAIN_RECORD_TTL_MS.sameNode),
    );
    const nodeWorkloads = [...(earlierAttempt?.workloads ?? []), ...workloads];
    const recentRecords = records.filter((record) => writtenAt - record.writtenAt < DRAIN_RECORD_TTL_MS.otherNode);
    const counts = [...nodeWorkloads, ...recentRecords.flatMap((record) => record.workloads)];
    const highestReadyCount = (name: string): number =>
        Math.max(...counts.filter((entry) => workloadName(entry) === name).map(({ ready }) => ready));
    const workloadsByName = new Map(nodeWorkloads.map((entry) => [workloadName(entry), entry]));
    return [...workloadsByName].map(([name, workload]) => ({ ...workload, ready: highestReadyCount(name) }));
}

export interface DrainContext extends Pick<DrainRecord, "nodeName" | "lostClaims"> {
    readonly nodes: readonly NodeObject[];
    /** The Node is being removed, so its pods do not count. */
    readonly isLeaving?: boolean;
}

/**
 * Explains why a workload lacks Ready pods. Undefined if it has as many as before the drain, or as many as it wants
 * now.
 */
export function findShortfall(workload: ObservedWorkload, drain: DrainContext): Shortfall | undefined {
    // `workload.ready` is the count that was recorded before the drain.
    const needed = Math.min(workload.ready, workload.replicas ?? Infinity);
    const ready = readyPods(workload).filter((pod) => !isOnLeavingNode(pod, drain)).length;
    if (ready >= needed) return undefined;
    const pod = findPodToBlame(workload, needed - ready, drain);
    const name = workloadName(workload);
    const summary = `${name} has ${ready} of ${needed} Ready pods`;
    if (pod !== undefined)
        return { workload: name, cause: causeOf(pod, drain), what: `${summary} (${describePod(pod)})` };
    const cause = workload.replicas === undefined ? "not-recreated" : "starting";
    return { workload: name, cause, what: `${summary} (no new pod exists)` };
}

/** Picks the pod that best explains why the workload lacks `missingCount` Ready pods. */
function findPodToBlame(
    workload: ObservedWorkload,
    missingCount: number,
    drain: DrainContext,
): WorkloadPod | undefined {
    const waiting = workload.pods.filter(
        (pod) => pod.state === "starting" || pod.state === "unschedulable" || isOnLeavingNode(pod, drain),
    );
    const podsWithCause = (...causes: ShortfallCause[]): WorkloadPod[] =>
        causes.flatMap((cause) => waiting.filter((pod) => causeOf(pod, drain) === cause));
    // These causes follow from the drain or removal itself. If they account for all missing replicas, ignore the other
    // waiting pods, which were not Ready before the drain either.
    const blockedByDrain = podsWithCause("spread", "not-evicted", "lost-volume");
    if (blockedByDrain.length >= missingCount) return blockedByDrain[0];
    return podsWithCause("starting", "unschedulable")[0] ?? blockedByDrain[0];
}

function isOnLeavingNode(pod: WorkloadPod, { nodeName, isLeaving }: DrainContext): boolean {
    return isLeaving === true && pod.nodeName === nodeName;
}

function causeOf(pod: WorkloadPod, drain: DrainContext): ShortfallCause {
    if (isOnLeavingNode(pod, drain)) return "not-evicted";
    if (pod.state !== "unschedulable") return "starting";
    if (claimsOf(pod).some((claim) => drain.lostClaims.includes(claim))) return "lost-volume";
    const isSpread =
        TOPOLOGY_SPREAD_MESSAGE.test(pod.problem ?? "") &&
        pod.spreadKeys.some((key) => isLastInTopologyDomain(key, drain));
    return isSpread ? "spread" : "unschedulable";
}

function isLastInTopologyDomain(key: string, { nodeName, nodes }: DrainContext): boolean {
    const domain = findNodeByName(nodes, nodeName)?.labels[key];
    const isAlternativeNode = ({ name, labels, unschedulable }: NodeObject): boolean =>
        name !== nodeName && !unschedulable && labels[key] === domain;
    return domain !== undefined && !nodes.some(isAlternativeNode);
}

function describePod({ name, nodeName, problem, state }: WorkloadPod): string {
    const detail = problem === undefined ? "" : `: ${problem}`;
    if (nodeName === undefined) return `${name} is Pending${detail}`;
    if (state === "starting") return `${name} is not Ready on ${nodeName}${detail}`;
    return `${name} is still on ${nodeName}${detail}`;
}

/**
 * Prevents an outage when a drain would evict all Ready pods of a workload. For example, after w1 has rebooted, both
 * replicas run on w2, which is drained next. Returns the pod to keep running until another replica is Ready elsewhere.
 * Returns undefined if a Ready pod remains anyway, or if no other replica is expected to become Ready.
 *
 * `waitsForUnschedulable` is true if the Node is being replaced. The drain then also waits for replicas that the
 * scheduler cannot place yet.
 */
export function lastServingPod(
    workload: ObservedWorkload,
    evictingUids: ReadonlySet<string>,
    drain: DrainContext & { readonly waitsForUnschedulable: boolean },
): WorkloadPod | undefined {
    // Keep the lowest ordinal, because a StatefulSet recreates a pod only while those with lower ordinals are Ready.
    const ready = readyPods(workload).sort((a, b) => a.name.localeCompare(b.name, "en", { numeric: true }));
    const [podToKeep] = ready;
    const evictsAllReadyPods = ready.every(({ uid }) => evictingUids.has(uid));
    const mayHaveOtherReplica = (workload.replicas ?? Infinity) >= 2;
    if (!evictsAllReadyPods || !mayHaveOtherReplica) return undefined;
    const starting = workload.pods.filter(({ state, uid }) => state === "starting" && !evictingUids.has(uid));
    // The other replica was already down before this drain, perhaps on a dead node that this run replaces.
    if (workload.ready < 2) {
        // No replacement pod exists yet, but the workload's controller is expected to create one.
        const willBeRecreated =
            workload.replicas !== undefined &&
            workload.pods.every(({ state }) => state === "ready" || state === "ended");
        const expectsOtherReplica = willBeRecreated || starting.some(({ isFailing }) => !isFailing);
        return expectsOtherReplica ? podToKeep : undefined;
    }
    const isAwaited = (pod: WorkloadPod): boolean =>
        drain.waitsForUnschedulable && causeOf(pod, drain) === "unschedulable";
    const isBlocked = (pod: WorkloadPod): boolean => pod.state === "unschedulable" && !isAwaited(pod);
    // Stop keeping the last Ready pod if waiting cannot help: no replica is starting, and some replica is blocked.
    const isWaitingFutile = ready.length === 1 && starting.length === 0 && workload.pods.some(isBlocked);
    return isWaitingFutile ? undefined : podToKeep;
}

/** Replicas that share a ReadWriteOnce volume can only move together. */
export function sharesClaim({ pods }: ObservedWorkload): boolean {
    const claims = pods.flatMap(claimsOf);
    return new Set(claims).size < claims.length;
}

/** True if there are replicas besides those that lose their volumes, and all of them are Ready. */
export function areOtherReplicasReady({ pods, replicas }: ObservedWorkload, lostClaims: readonly string[]): boolean {
    const peers = pods.filter((pod) => !claimsOf(pod).some((claim) => lostClaims.includes(claim)));
    const ready = readyPods({ pods: peers }).length;
    const expected =
        replicas === undefined
            ? peers.filter(({ state }) => state !== "ended").length
            : replicas - (pods.length - peers.length);
    return ready > 0 && ready >= expected;
}
