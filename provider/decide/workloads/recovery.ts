/** Whether the workloads that a drain has evicted serve again (safety.md 38). */
import type { NodeObject } from "../../model/cluster";
import { nodeNamed } from "../../model/named";
import {
    type DrainNote,
    type NotedWorkload,
    type ObservedWorkload,
    workloadName,
    type WorkloadPod,
} from "../../model/workloads";
import { claimsOf } from "./volumes";

/** Milliseconds for which another Node's note counts. After that, a lower count may have nothing to do with its drain. */
const OTHER_NOTES_COUNT_FOR = 3_600_000;
const SPREAD = /didn't match pod topology spread constraints(?! \(missing)/;

/**
 * Why a workload lacks Ready pods.
 *
 * - `starting`: pods are being created or started, or they are failing.
 * - `unschedulable`: the scheduler finds no Node.
 * - `spread`: a topology spread constraint counts the cordoned Node, until that Node is deleted.
 * - `lost-volume`: the pods need volumes that the removal gives up.
 * - `not-recreated`: an owner of an unknown kind creates no pod. It may have been deleted or scaled down.
 */
export type Cause = "starting" | "unschedulable" | "spread" | "lost-volume" | "not-recreated";

export interface Shortfall {
    readonly workload: string;
    readonly cause: Cause;
    /** Quotes the scheduler or the kubelet. Not redacted. */
    readonly what: string;
}

export function readyPods({ pods }: Pick<ObservedWorkload, "pods">): WorkloadPod[] {
    return pods.filter(({ state }) => state === "ready");
}

/** Nothing recreates a bare pod, and a Job's pod need not become Ready again. */
export function isAwaited({ state, owner, runsToCompletion }: WorkloadPod): boolean {
    return state === "ready" && owner !== undefined && owner.kind !== "Job" && !runsToCompletion;
}

/** A count never drops because of our own drains: an earlier attempt on this Node, or a recent one on another Node. */
export function workloadsToNote(
    { nodeName, writtenAt, workloads }: Pick<DrainNote, "nodeName" | "writtenAt" | "workloads">,
    notes: readonly DrainNote[],
): NotedWorkload[] {
    const own = [...notes.filter((note) => note.nodeName === nodeName).flatMap((note) => note.workloads), ...workloads];
    const recent = notes.filter((note) => writtenAt - note.writtenAt < OTHER_NOTES_COUNT_FOR);
    const counts = [...own, ...recent.flatMap((note) => note.workloads)];
    return [...new Map(own.map((one) => [workloadName(one), one]))].map(([name, workload]) => ({
        ...workload,
        ready: Math.max(...counts.filter((one) => workloadName(one) === name).map(({ ready }) => ready)),
    }));
}

export interface Drained extends Pick<DrainNote, "nodeName" | "lostClaims"> {
    readonly nodes: readonly NodeObject[];
}

/** Undefined if the workload has as many Ready pods as before, or as many as it wants now. */
export function shortfallOf(workload: ObservedWorkload, drained: Drained): Shortfall | undefined {
    const needed = Math.min(workload.ready, workload.replicas ?? Infinity);
    const ready = readyPods(workload).length;
    if (ready >= needed) return undefined;
    const waiting = workload.pods.filter(({ state }) => state === "starting" || state === "unschedulable");
    const withCause = (...causes: Cause[]): WorkloadPod[] =>
        causes.flatMap((cause) => waiting.filter((pod) => causeOf(pod, drained) === cause));
    // If the expected causes explain the whole gap, the other pods were not Ready before the drain either.
    const expected = withCause("spread", "lost-volume");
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

function causeOf(pod: WorkloadPod, drained: Drained): Cause {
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

function describePod({ name, nodeName, problem }: WorkloadPod): string {
    const state = nodeName === undefined ? "is Pending" : `is not Ready on ${nodeName}`;
    return `${name} ${state}${problem === undefined ? "" : `: ${problem}`}`;
}

/**
 * The pod to evict last, if all Ready pods of a workload are about to be evicted. For example, after the first of two workers has
 * rebooted, both replicas run on the second. Undefined if no other replica is on its way.
 */
export function lastServingPod(workload: ObservedWorkload, evicting: ReadonlySet<string>): WorkloadPod | undefined {
    // A StatefulSet recreates a pod only while those with lower ordinals are Ready.
    const ready = readyPods(workload).sort((a, b) => a.name.localeCompare(b.name, "en", { numeric: true }));
    const has = (wanted: WorkloadPod["state"]): boolean => workload.pods.some(({ state }) => state === wanted);
    const isStuck = ready.length === 1 && has("unschedulable") && !has("starting");
    const isReplicated = Math.min(workload.ready, workload.replicas ?? Infinity) > 1;
    return isReplicated && !isStuck && ready.every(({ uid }) => evicting.has(uid)) ? ready[0] : undefined;
}

/** True if a replica outside the Node is missing or not Ready. */
export function lacksPeers({ pods, replicas }: ObservedWorkload, nodeName: string): boolean {
    const live = pods.filter(({ state }) => state !== "ended");
    return live.filter((pod) => pod.nodeName === nodeName || pod.state === "ready").length < (replicas ?? live.length);
}
