/** Decides whether the workloads that a drain evicted have recovered (safety.md 38). */
import type { NodeObject } from "../../model/cluster";
import { nodeNamed } from "../../model/named";
import {
    type DrainRecord,
    type RecordedWorkload,
    type ObservedWorkload,
    workloadName,
    type WorkloadPod,
} from "../../model/workloads";
import { claimsOf } from "./volumes";

/**
 * How long the Ready counts recorded before a drain remain valid: `own` for a drain of this Node, `other` for a drain
 * of another Node. After that time, a lower count may be unrelated to the drain.
 */
const DRAIN_RECORD_TTL_MS = { own: 86_400_000, other: 3_600_000 };
/** How long a pod must stay Ready to count. Without a readiness probe, even a crashing container is briefly Ready. */
const MIN_READY_SECONDS = 3;
const SPREAD = /didn't match pod topology spread constraints(?! \(missing)/;

/**
 * Why a workload lacks Ready pods.
 *
 * - `starting`: pods are being created or started, or they are failing.
 * - `unschedulable`: the scheduler finds no Node.
 * - `spread`: a topology spread constraint counts the cordoned Node, until that Node is deleted.
 * - `not-evicted`: the pods still run on the Node that leaves, for example because a budget has held them.
 * - `lost-volume`: the pods need volumes that the removal gives up.
 * - `not-recreated`: an owner of an unknown kind creates no pod. It may have been deleted or scaled down.
 */
export type Cause = "starting" | "unschedulable" | "spread" | "not-evicted" | "lost-volume" | "not-recreated";

export interface Shortfall {
    readonly workload: string;
    readonly cause: Cause;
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
export function isAwaited({ state, owner, runsToCompletion }: WorkloadPod): boolean {
    return state === "ready" && owner !== undefined && owner.kind !== "Job" && !runsToCompletion;
}

/** Treats a pod that has only just become Ready as still starting, unless its UID is in `except`. */
export function withSettledPods(
    workload: ObservedWorkload,
    now: number,
    except?: ReadonlySet<string>,
): ObservedWorkload {
    const required = Math.max(MIN_READY_SECONDS, workload.minReadySeconds ?? 0) * 1000;
    const isNew = ({ uid, state, readySince }: WorkloadPod): boolean =>
        except?.has(uid) !== true && state === "ready" && Math.abs(now - readySince) < required;
    const problem = "it has only just passed its readiness check";
    return {
        ...workload,
        pods: workload.pods.map((pod) => (isNew(pod) ? { ...pod, state: "starting", problem } : pod)),
    };
}

/**
 * The Ready counts to record before a drain. Each is the maximum of the current count and those recorded by an earlier
 * attempt or another Node's recent drain. For example, if a failed drain left 2 of 3 pods Ready, its retry still waits
 * for 3. `isCordoned`: the Node has not returned to service since the earlier attempt, so that record does not expire.
 */
export function workloadsToRecord(
    { nodeName, writtenAt, workloads }: Pick<DrainRecord, "nodeName" | "writtenAt" | "workloads">,
    notes: readonly DrainRecord[],
    isCordoned = false,
): RecordedWorkload[] {
    const earlier = notes.find(
        (note) => note.nodeName === nodeName && (isCordoned || writtenAt - note.writtenAt < DRAIN_RECORD_TTL_MS.own),
    );
    const own = [...(earlier?.workloads ?? []), ...workloads];
    const recent = notes.filter((note) => writtenAt - note.writtenAt < DRAIN_RECORD_TTL_MS.other);
    const counts = [...own, ...recent.flatMap((note) => note.workloads)];
    return [...new Map(own.map((one) => [workloadName(one), one]))].map(([name, workload]) => ({
        ...workload,
        ready: Math.max(...counts.filter((one) => workloadName(one) === name).map(({ ready }) => ready)),
    }));
}

export interface Drained extends Pick<DrainRecord, "nodeName" | "lostClaims"> {
    readonly nodes: readonly NodeObject[];
    /** The Node is being removed, so its pods do not count. */
    readonly isLeaving?: boolean;
}

/**
 * Explains why a workload lacks Ready pods. Undefined if it has as many as before the drain, or as many as it wants
 * now.
 */
export function shortfallOf(workload: ObservedWorkload, drained: Drained): Shortfall | undefined {
    const needed = Math.min(workload.ready, workload.replicas ?? Infinity);
    const ready = readyPods(workload).filter((pod) => !isLeftBehind(pod, drained)).length;
    if (ready >= needed) return undefined;
    const waiting = workload.pods.filter(
        (pod) => pod.state === "starting" || pod.state === "unschedulable" || isLeftBehind(pod, drained),
    );
    const withCause = (...causes: Cause[]): WorkloadPod[] =>
        causes.flatMap((cause) => waiting.filter((pod) => causeOf(pod, drained) === cause));
    // These causes follow from the drain or removal itself. If they account for all missing replicas, ignore the other
    // waiting pods, which were not Ready before the drain either.
    const expected = withCause("spread", "not-evicted", "lost-volume");
    const [pod] =
        ready + expected.length >= needed ? expected : [...withCause("starting", "unschedulable"), ...expected];
    const name = workloadName(workload);
    const withoutPod = workload.replicas === undefined ? "not-recreated" : "starting";
    return {
        workload: name,
        cause: pod === undefined ? withoutPod : causeOf(pod, drained),
        what: `${name} has ${ready} of ${needed} Ready pods (${pod === undefined ? "no new pod exists" : describePod(pod)})`,
    };
}

function isLeftBehind(pod: WorkloadPod, { nodeName, isLeaving }: Drained): boolean {
    return isLeaving === true && pod.nodeName === nodeName;
}

function causeOf(pod: WorkloadPod, drained: Drained): Cause {
    if (isLeftBehind(pod, drained)) return "not-evicted";
    if (pod.state !== "unschedulable") return "starting";
    if (claimsOf(pod).some((claim) => drained.lostClaims.includes(claim))) return "lost-volume";
    const isSpread = SPREAD.test(pod.problem ?? "") && pod.spreadKeys.some((key) => isLastInDomain(key, drained));
    return isSpread ? "spread" : "unschedulable";
}

function isLastInDomain(key: string, { nodeName, nodes }: Drained): boolean {
    const domain = nodeNamed(nodes, nodeName)?.labels[key];
    const remains = ({ name, labels, unschedulable }: NodeObject): boolean =>
        name !== nodeName && !unschedulable && labels[key] === domain;
    return domain !== undefined && !nodes.some(remains);
}

function describePod({ name, nodeName, problem, state: phase }: WorkloadPod): string {
    const state =
        nodeName === undefined ? "is Pending" : `is ${phase === "starting" ? "not Ready" : "still"} on ${nodeName}`;
    return `${name} ${state}${problem === undefined ? "" : `: ${problem}`}`;
}

/**
 * The pod to evict last, if all Ready pods of a workload are about to be evicted. For example, after the first of two
 * workers has rebooted, both replicas run on the second. Undefined if no other replica is expected to become Ready.
 * `needsRoom` means that the Node is being replaced, so this eviction also waits for unschedulable replicas.
 */
export function lastServingPod(
    workload: ObservedWorkload,
    evicting: ReadonlySet<string>,
    drained: Drained & { readonly needsRoom: boolean },
): WorkloadPod | undefined {
    // Keep the lowest ordinal, because a StatefulSet recreates a pod only while those with lower ordinals are Ready.
    const ready = readyPods(workload).sort((a, b) => a.name.localeCompare(b.name, "en", { numeric: true }));
    if (!ready.every(({ uid }) => evicting.has(uid)) || (workload.replicas ?? Infinity) < 2) return undefined;
    const starting = workload.pods.filter(({ state, uid }) => state === "starting" && !evicting.has(uid));
    // The other replica was already down before this drain, perhaps on a dead node that this run replaces.
    if (workload.ready < 2) {
        const isRecreated =
            workload.replicas !== undefined &&
            workload.pods.every(({ state }) => state === "ready" || state === "ended");
        return isRecreated || starting.some(({ isFailing }) => !isFailing) ? ready[0] : undefined;
    }
    const isBlocked = (pod: WorkloadPod): boolean =>
        pod.state === "unschedulable" && !(drained.needsRoom && causeOf(pod, drained) === "unschedulable");
    return ready.length === 1 && starting.length === 0 && workload.pods.some(isBlocked) ? undefined : ready[0];
}

/** Replicas that share a ReadWriteOnce volume can only move together. */
export function sharesClaim({ pods }: ObservedWorkload): boolean {
    const claims = pods.flatMap(claimsOf);
    return new Set(claims).size < claims.length;
}

/** True if there are replicas besides those that lose their volumes, and all of them are Ready. */
export function hasCompletePeers({ pods, replicas }: ObservedWorkload, lostClaims: readonly string[]): boolean {
    const peers = pods.filter((pod) => !claimsOf(pod).some((claim) => lostClaims.includes(claim)));
    const ready = readyPods({ pods: peers }).length;
    const expected =
        replicas === undefined
            ? peers.filter(({ state }) => state !== "ended").length
            : replicas - (pods.length - peers.length);
    return ready > 0 && ready >= expected;
}
