/**
 * Decides whether the workloads that a drain evicted have recovered (safety.md 38). If a Deployment had 3 Ready pods
 * before the drain and has 2 now, it has a "shortfall". That is a loss, whose kind states the cause.
 */
import type { NodeObject } from "../../model/cluster";
import {
    type DisruptionBudget,
    type DrainRecord,
    hasFinished,
    isBuiltIn,
    type ObservedWorkload,
    type PreJoinRecord,
    workloadName,
    type WorkloadPod,
} from "../../model/drains/workloads";
import { selectsPod } from "./baseline";
import type { Loss, LossKind } from "./protection";
import { isLastInTopologyDomain } from "./spread";
import { claimsOf } from "./volumes";

/** How long a pod must stay Ready to count. Without a readiness probe, even a crashing container is briefly Ready. */
const MIN_READY_SECONDS = 3;
const TOPOLOGY_SPREAD_MESSAGE = /didn't match pod topology spread constraints(?! \(missing)/;
const ANTI_AFFINITY_MESSAGE = /anti-affinity rules/;
/** The scheduler rejected a Node that is meant for the pod, for another reason than anti-affinity. */
const OTHER_OBSTACLE_MESSAGE = /Insufficient|Too many pods|volume|free ports|topology spread|pod affinity rules/i;

export interface Shortfall extends Loss {
    readonly workload: string;
}

export interface DrainContext extends Pick<
    DrainRecord,
    "nodeName" | "lostClaims" | "claimsToRecreate" | "movedClaims"
> {
    readonly nodes: readonly NodeObject[];
    /** The Node is being removed, so its pods do not count. */
    readonly isRemoval?: boolean;
    /** In a removal, explains why a pod is unschedulable. Absent if no pod is. */
    readonly removal?: RemovalFacts | undefined;
}

export interface RemovalFacts {
    /** The Nodes that stay in the cluster. */
    readonly remainingNames: readonly string[];
    /** In a replacement, the Nodes that take over. */
    readonly successorNames: readonly string[];
    /** In a replacement, the cluster before the new Nodes joined, if that was recorded. */
    readonly preJoin?: PreJoinRecord | undefined;
    readonly budgets: readonly DisruptionBudget[];
}

export function readyPods({ pods }: Pick<ObservedWorkload, "pods">): WorkloadPod[] {
    return pods.filter(({ state }) => state === "ready");
}

export function byOrdinal(a: Pick<WorkloadPod, "name">, b: Pick<WorkloadPod, "name">): number {
    return a.name.localeCompare(b.name, "en", { numeric: true });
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

/** Undefined if the workload has as many Ready pods as its baseline (`workload.ready`), or as many as it wants now. */
export function findShortfall(workload: ObservedWorkload, drain: DrainContext): Shortfall | undefined {
    const name = workloadName(workload);
    const needed = Math.min(workload.ready, workload.replicas ?? Infinity);
    const ready = readyPods(workload).filter((pod) => !isOnLeavingNode(pod, drain)).length;
    if (ready >= needed) return undefined;
    const pod = findPodToBlame(workload, needed - ready, drain);
    // The pod was Pending before the new Nodes joined too. It only had room while old and new Nodes overlapped.
    if (pod?.state === "unschedulable" && ready >= (drain.removal?.preJoin?.ready[name] ?? Infinity)) return undefined;
    // A ReplicaSet replaces a deleted pod at once. Other owners may need its name.
    const undeleted = workload.pods.find(
        ({ awaitsFinalizers, ownerKind }) => awaitsFinalizers && ownerKind !== "ReplicaSet",
    );
    const blamed = pod ?? workload.jobPod ?? undeleted;
    const what = `${name} has ${ready} of ${needed} Ready pods (${blamed ? describePod(blamed) : "no new pod exists"})`;
    const subject = workload.podLabels && { namespace: workload.namespace, labels: workload.podLabels };
    return {
        workload: name,
        kind: classifyShortfall(workload, pod, drain),
        what,
        isTransient: true,
        awaitedPods: workload.pods,
        ...(subject && { subject }),
    };
}

function classifyShortfall(workload: ObservedWorkload, pod: WorkloadPod | undefined, drain: DrainContext): LossKind {
    const { removal, claimsToRecreate = [], movedClaims = [] } = drain;
    const causeUnderOperator = workload.mayBeBatch ? "no-batch-pod" : "no-pod";
    const causeWithoutPod = isBuiltIn(workload) ? "starting" : causeUnderOperator;
    const cause = pod === undefined ? causeWithoutPod : causeOf(pod, drain);
    if (cause === "unschedulable" && removal !== undefined) {
        if (removal.remainingNames.length === 0 && workload.namespace === "kube-system") return "no-nodes";
        const hasFewerNodes = removal.remainingNames.length < (removal.preJoin?.nodeCount ?? 0);
        if (isHeldByAntiAffinity(workload, removal))
            return hasFewerNodes ? "anti-affinity-fewer-nodes" : "anti-affinity";
    }
    const copies = [...movedClaims, ...claimsToRecreate.filter(({ isDiscarded }) => !isDiscarded)];
    const isCopied = copies.some((claim) => claim.workload && workloadName(claim.workload) === workloadName(workload));
    return isCopied && cause !== "spread" ? "no-copy" : cause;
}

/**
 * True if the workload simply has more replicas than Nodes. Each successor must run one, which shows that the successor
 * is suitable for the workload.
 */
function isHeldByAntiAffinity(workload: ObservedWorkload, removal: RemovalFacts): boolean {
    const { remainingNames, successorNames, budgets } = removal;
    const servingNodes = readyPods(workload).map(({ nodeName }) => nodeName);
    const isOnlyAntiAffinity = ({ antiAffinityKeys, problem = "" }: WorkloadPod): boolean => {
        // The part about preemption repeats reasons, and has none of its own.
        const [reasons = ""] = problem.split("preemption:");
        return (
            antiAffinityKeys.length > 0 && ANTI_AFFINITY_MESSAGE.test(reasons) && !OTHER_OBSTACLE_MESSAGE.test(reasons)
        );
    };
    const pending = workload.pods.filter(({ state }) => state === "unschedulable");
    return (
        pending.every(isOnlyAntiAffinity) &&
        remainingNames.some((name) => servingNodes.includes(name)) &&
        successorNames.every((name) => servingNodes.includes(name)) &&
        budgets
            .filter((budget) => pending.some((pod) => selectsPod(budget, pod)))
            .every(({ status }) => status !== undefined && status.currentHealthy >= status.desiredHealthy)
    );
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
    const podsWithCause = (...causes: LossKind[]): WorkloadPod[] =>
        causes.flatMap((cause) => waiting.filter((pod) => causeOf(pod, drain) === cause));
    // These causes follow from the drain or removal itself. If they account for all missing replicas, ignore the other
    // waiting pods, which were not Ready before the drain either.
    const blockedByDrain = podsWithCause("spread", "not-evicted", "lost-volume");
    if (blockedByDrain.length >= missingCount) return blockedByDrain[0];
    return podsWithCause("starting", "unschedulable")[0] ?? blockedByDrain[0];
}

/** A pod that has exited does not count: the deletion of its Node would not bring its replacement any closer. */
function isOnLeavingNode(pod: WorkloadPod, { nodeName, isRemoval }: DrainContext): boolean {
    return isRemoval === true && pod.nodeName === nodeName && !hasFinished(pod);
}

/** Why a pod that should take over is not Ready. */
export function causeOf(pod: WorkloadPod, drain: DrainContext): LossKind {
    if (isOnLeavingNode(pod, drain)) return "not-evicted";
    if (pod.state !== "unschedulable") return "starting";
    if (claimsOf(pod).some((claim) => drain.lostClaims.includes(claim))) return "lost-volume";
    const isSpread =
        TOPOLOGY_SPREAD_MESSAGE.test(pod.problem ?? "") &&
        pod.spreadKeys.some((key) => isLastInTopologyDomain(key, drain.nodeName, drain.nodes));
    return isSpread ? "spread" : "unschedulable";
}

export function describePod({ name, nodeName, ownerKind, problem, state }: WorkloadPod): string {
    const detail = problem === undefined ? "" : `: ${problem}`;
    if (nodeName === undefined) return `${name} is Pending${detail}`;
    if (state === "starting") return `${name} is not Ready on ${nodeName}${detail}`;
    return `${name} ${ownerKind === "Job" ? "is running" : "is still"} on ${nodeName}${detail}`;
}
