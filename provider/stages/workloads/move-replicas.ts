/**
 * Without a PodDisruptionBudget, a drain evicts all pods at once. If both replicas of a Deployment run on w1, draining
 * w1 causes an outage. This stage runs before the drain, and keeps one replica serving until another is Ready
 * elsewhere.
 *
 * `operation.handover` is set only if the drain is part of the node's removal. Its `kind` is "shrink" in a scale-down,
 * and "replacement" if new nodes have joined to take over the pods.
 */
import type { PodObject } from "../../adapters/kube";
import type { Deadline } from "../../basics/deadline";
import { shortList } from "../../basics/text";
import { stops } from "../../decide/workloads/protection";
import { applyMinReadyTime, findShortfall, readyPods } from "../../decide/workloads/recovery";
import { lastServingPod, type MoveContext, sharesClaim } from "../../decide/workloads/replicas";
import { treatmentOf } from "../../decide/workloads/rules";
import { type DrainRecord, type ObservedWorkload, workloadName } from "../../model/drains/workloads";
import type { DrainConditions } from "../node/drain-node";
import { gracePeriodOf, podsToEvict } from "../node/drain-round";
import type { Operation } from "../operation";
import { type Outcome, stage, withWarning } from "../stage";
import { WorkloadReader } from "./reader";
import { redactToSingleLine } from "../../model/options/secrets";
import { allowGracePeriods } from "../node/grace-periods";
import { policyOf } from "./overrides";
import { type PodPollResult, waitForDrainedPods } from "./slow-starts";

const STAGE = "moving replicas";

/** What stays the same from one poll to the next. */
interface ReplicaMove {
    readonly operation: Operation;
    readonly drainSlot: DrainConditions["drainSlot"];
    /** The pods on this Node that the drain will evict. */
    readonly evictablePods: readonly PodObject[];
    readonly evictableUids: ReadonlySet<string>;
    /** If false, replicas that do not move in time only cause a warning. */
    readonly mayFailOperation: boolean;
    readonly drainContext: Omit<MoveContext, "now">;
}

/**
 * For each workload whose Ready pods are all on this Node, evicts all but one, and waits until a replica is Ready on
 * another Node. `drainRecord` lists the Node's workloads as they were before the drain.
 */
export const moveReplicas = stage(STAGE, ({ drain }) => drain.timeout, evictAndAwaitReplicas);

async function evictAndAwaitReplicas(
    operation: Operation,
    drainRecord: DrainRecord,
    { drainSlot, watch, selects = () => true }: DrainConditions,
    deadline: Deadline,
): Promise<Outcome> {
    const { cluster, inputs, nodeName, handover } = operation;
    const evictablePods = podsToEvict(await cluster.kube.podsOn(nodeName), inputs.drain).filter(
        (pod) => selects(pod) && treatmentOf(inputs.drain, pod).pods !== "wait",
    );
    const reader = new WorkloadReader(cluster.kube.workloads);
    const evictableUids = new Set(evictablePods.map(({ uid }) => uid));
    const mayFailOperation = stops(policyOf(operation), { kind: "starting" });
    const waitsForUnschedulable = mayFailOperation && handover !== undefined && handover.kind !== "delete-first";
    const drainContext = { ...drainRecord, nodes: operation.clusterFacts.nodes, waitsForUnschedulable };
    const move: ReplicaMove = { operation, drainSlot, evictablePods, evictableUids, mayFailOperation, drainContext };
    let workloadsAtRisk = drainRecord.workloads;
    const poll = async (): Promise<PodPollResult<Outcome>> => {
        const movingWorkloads: ObservedWorkload[] = [];
        for (const workload of await reader.observe(workloadsAtRisk))
            if (await evictSpareReplicas(move, workload)) movingWorkloads.push(workload);
        workloadsAtRisk = movingWorkloads;
        // Once the kubelet has stopped, waiting protects no replica.
        if (movingWorkloads.length === 0 || (await watch?.hasKubeletStopped()) === true) return { done: undefined };
        return keepWaitingOrWarn(move, movingWorkloads, deadline);
    };
    // Ctrl-C normally cannot abort a wait once the node has been changed. `isReversible` allows that during the
    // removal of a healthy node (`isServing`), because the caller then undoes the removal.
    return waitForDrainedPods(operation, { stage: STAGE, deadline, isReversible: handover?.isServing === true }, poll);
}

/**
 * Evicts all but one of the workload's Ready pods. Returns false if there is nothing to wait for, or if an eviction is
 * refused; the drain that follows handles such pods.
 */
async function evictSpareReplicas(move: ReplicaMove, workload: ObservedWorkload): Promise<boolean> {
    const { operation, drainSlot, evictablePods, evictableUids, drainContext } = move;
    // A new replica counts only after staying Ready for a while, because even a crashing pod can be briefly Ready.
    const now = operation.cluster.kube.now();
    const withStableReadiness = applyMinReadyTime(workload, now, evictableUids);
    const podToKeep = lastServingPod(withStableReadiness, evictableUids, { ...drainContext, now });
    if (podToKeep === undefined) return false;
    const currentlyReadyUids = readyPods(workload).map(({ uid }) => uid);
    const sparePods = evictablePods.filter(({ uid }) => uid !== podToKeep.uid && currentlyReadyUids.includes(uid));
    return evictUntilRefused(operation, drainSlot, sparePods);
}

/** The result of a poll while replicas are still moving. */
function keepWaitingOrWarn(
    { operation, drainContext, mayFailOperation }: ReplicaMove,
    movingWorkloads: readonly ObservedWorkload[],
    deadline: Deadline,
): PodPollResult<Outcome> {
    const states = movingWorkloads.map(
        (workload) => findShortfall(workload, drainContext)?.what ?? workloadName(workload),
    );
    const pods = movingWorkloads.flatMap((workload) => workload.pods);
    const grace = allowGracePeriods(operation, pods, deadline);
    const status = `${redactToSingleLine(shortList(states), operation.inputs)}: no replica is Ready on another Node${grace}`;
    const shouldFailOnTimeout = mayFailOperation && movingWorkloads.some(canMoveWithoutOutage);
    const atTimeout = !shouldFailOnTimeout && { done: withWarning(status) };
    return { pendingReason: status, awaitedPods: () => pods, atTimeout };
}

function canMoveWithoutOutage(workload: ObservedWorkload): boolean {
    const readyCountBeforeDrain = workload.ready;
    // With ReadWriteOnce, replicas that share a PersistentVolumeClaim can only move together.
    return readyCountBeforeDrain > 1 && !sharesClaim(workload);
}

/** Evicts the pods one by one. Returns true if all were evicted, and false at the first refusal. */
async function evictUntilRefused(
    { cluster: { kube }, heldLock, inputs }: Operation,
    drainSlot: DrainConditions["drainSlot"],
    pods: readonly PodObject[],
): Promise<boolean> {
    for (const pod of pods) {
        // Stop if this operation has lost its lock, or the "slot" lock that limits concurrent drains.
        await heldLock.assertHeld();
        await drainSlot.assertHeld();
        const result = await kube.evict(pod, gracePeriodOf(inputs.drain));
        // `evict` returns a string on success, and an object with the reason if the eviction is refused.
        if (typeof result === "object") return false;
    }
    return true;
}
