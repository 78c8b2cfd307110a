/** Keeps a drain from evicting all replicas of a workload at once, as it would without a disruption budget. */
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
            heldLock,
            inputs,
            nodeName,
            handover,
        } = operation;
        const pods = podsToEvict(await kube.podsOn(nodeName), inputs.drain);
        const evictableUids = new Set(pods.map(({ uid }) => uid));
        const reader = new WorkloadReader(kube.workloads);
        // When scaling down ("shrink"), no node replaces this one, so replicas that cannot move only cause a warning.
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
            const podToKeep = lastServingPod(
                applyMinReadyTime(workload, kube.now(), evictableUids),
                evictableUids,
                drainContext,
            );
            const sparePods =
                podToKeep === undefined ? [] : readyPods(workload).filter((pod) => pod.uid !== podToKeep.uid);
            for (const pod of pods.filter(({ uid }) => sparePods.some((sparePod) => sparePod.uid === uid))) {
                await heldLock.assertHeld();
                await drainSlot.assertHeld();
                if (typeof (await kube.evict(pod, gracePeriodOf(inputs.drain))) === "object") return false;
            }
            return podToKeep !== undefined;
        };
        let workloadsAtRisk = drainRecord.workloads;
        const poll = async (): Promise<PollResult<Outcome>> => {
            const movingWorkloads: ObservedWorkload[] = [];
            for (const workload of await reader.observe(workloadsAtRisk))
                if (await evictSpareReplicas(workload)) movingWorkloads.push(workload);
            workloadsAtRisk = movingWorkloads;
            // `pollKubelet` returns true if the kubelet has stopped, in which case waiting protects no replica.
            if (movingWorkloads.length === 0 || (await watch?.pollKubelet()) === true) return { done: undefined };
            const states = movingWorkloads.map(
                (workload) => findShortfall(workload, drainContext)?.what ?? workloadName(workload),
            );
            const status = `${redactToSingleLine(shortList(states), inputs)}: no replica is Ready on another Node`;
            const shouldFailOnTimeout =
                isRequired && movingWorkloads.some((workload) => workload.ready > 1 && !sharesClaim(workload));
            return deadline.expired && !shouldFailOnTimeout ? { done: withWarning(status) } : { seen: status };
        };
        return waitFor({
            stage: STAGE,
            host: nodeName,
            deadline,
            interval: 1000,
            poll,
            topic: "workloads",
            advice: recoveryAdvice(operation),
            isReversible: handover?.isServing === true,
        });
    },
);
