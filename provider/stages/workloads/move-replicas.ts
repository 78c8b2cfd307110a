/**
 * Without a PodDisruptionBudget, a drain evicts all pods at once. If both replicas of a Deployment run on w1, draining
 * w1 causes an outage. This stage runs before the drain, and keeps one replica serving until another is Ready
 * elsewhere.
 */
import type { PodObject } from "../../adapters/kube";
import { type Deadline, type PollResult, waitFor } from "../../basics/deadline";
import { shortList } from "../../basics/text";
import {
    lastServingPod,
    readyPods,
    sharesClaim,
    findShortfall,
    applyMinReadyTime,
} from "../../decide/workloads/recovery";
import { type DrainRecord, type ObservedWorkload, workloadName } from "../../model/workloads";
import type { DrainConditions } from "../node/drain-node";
import { gracePeriodOf, podsToEvict } from "../node/drain-round";
import type { Operation } from "../operation";
import { type Outcome, stage, withWarning } from "../stage";
import { WorkloadReader } from "./reader";
import { redactToSingleLine } from "../../model/secrets";
import { isRecoveryWaived, recoveryAdvice } from "./overrides";

const STAGE = "moving replicas";

/**
 * For each workload whose Ready pods are all on this Node, evicts all but one, and waits until a replica is Ready on
 * another Node. `drainRecord` lists the Node's workloads as they were before the drain.
 */
export const moveReplicas = stage(
    STAGE,
    ({ drain }) => drain.timeout,
    async (
        operation: Operation,
        drainRecord: DrainRecord,
        { drainSlot, watch }: DrainConditions,
        deadline: Deadline,
    ) => {
        const {
            cluster: { kube },
            inputs,
            nodeName,
            handover,
        } = operation;
        const pods = podsToEvict(await kube.podsOn(nodeName), inputs.drain);
        const evictableUids = new Set(pods.map(({ uid }) => uid));
        const reader = new WorkloadReader(kube.workloads);
        // Decide whether replicas that cannot move may fail the operation. They only cause a warning if the user has
        // chosen to continue without them ("waived"), or in a scale-down. `handover` is set only for a node's removal.
        // Its kind is "shrink" in a scale-down, and "replacement" if new nodes have joined to take over the pods.
        const isRequired = handover?.kind !== "shrink" && !isRecoveryWaived(operation);
        const drainContext = {
            ...drainRecord,
            nodes: operation.clusterFacts.nodes,
            waitsForUnschedulable: isRequired && handover?.kind === "replacement",
        };
        /**
         * Evicts all but one of the workload's Ready pods. Returns false if there is nothing to wait for, or if an
         * eviction is refused; the drain that follows handles such pods.
         */
        const evictSpareReplicas = async (workload: ObservedWorkload): Promise<boolean> => {
            const settledWorkload = applyMinReadyTime(workload, kube.now(), evictableUids);
            const podToKeep = lastServingPod(settledWorkload, evictableUids, drainContext);
            if (podToKeep === undefined) return false;
            const readyUids = readyPods(workload).map(({ uid }) => uid);
            const sparePods = pods.filter(({ uid }) => uid !== podToKeep.uid && readyUids.includes(uid));
            return evictUntilRefused(operation, drainSlot, sparePods);
        };
        let workloadsAtRisk = drainRecord.workloads;
        const poll = async (): Promise<PollResult<Outcome>> => {
            const movingWorkloads: ObservedWorkload[] = [];
            for (const workload of await reader.observe(workloadsAtRisk))
                if (await evictSpareReplicas(workload)) movingWorkloads.push(workload);
            workloadsAtRisk = movingWorkloads;
            // `hasKubeletStopped` returns true if the kubelet has stopped, in which case waiting protects no replica.
            if (movingWorkloads.length === 0 || (await watch?.hasKubeletStopped()) === true) return { done: undefined };
            const states = movingWorkloads.map(
                (workload) => findShortfall(workload, drainContext)?.what ?? workloadName(workload),
            );
            const status = `${redactToSingleLine(shortList(states), inputs)}: no replica is Ready on another Node`;
            // Do not fail for a workload that had only one Ready pod before the drain (`workload.ready`). Nor fail for
            // replicas that share a PersistentVolumeClaim: with ReadWriteOnce, they can only move together.
            const shouldFailOnTimeout =
                isRequired && movingWorkloads.some((workload) => workload.ready > 1 && !sharesClaim(workload));
            return deadline.expired && !shouldFailOnTimeout ? { done: withWarning(status) } : { pendingReason: status };
        };
        return waitFor({
            stage: STAGE,
            host: nodeName,
            deadline,
            interval: 1000,
            poll,
            topic: "workloads",
            advice: recoveryAdvice(operation),
            // Ctrl-C may abort the wait during the removal of a healthy node, because the caller undoes the removal.
            isReversible: handover?.isServing === true,
        });
    },
);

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
