/** Keeps a drain from evicting all replicas of a workload at once, as it would without a disruption budget. */
import { type Deadline, type PollResult, waitFor } from "../../basics/deadline";
import { shortList } from "../../basics/text";
import { lastServingPod, readyPods, sharesClaim, shortfallOf, withSettledPods } from "../../decide/workloads/recovery";
import { type DrainRecord, type ObservedWorkload, workloadName } from "../../model/workloads";
import type { DrainConditions } from "../node/drain-node";
import { gracePeriodOf, podsToEvict } from "../node/drain-round";
import type { Operation } from "../operation";
import { type Outcome, stage, withWarning } from "../stage";
import { WorkloadReader } from "./reader";
import { redactedLine } from "../../model/secrets";
import { isWaived, recoveryAdvice } from "./overrides";

const STAGE = "moving replicas";

/**
 * For each workload whose Ready pods are all on this Node, evicts all but one, and waits until a replica is Ready on
 * another Node. `note` records the Node's workloads as they were before the drain.
 */
export const moveReplicas = stage(
    STAGE,
    ({ drain }) => drain.timeout,
    async (operation: Operation, note: DrainRecord, { turn, watch }: DrainConditions, deadline: Deadline) => {
        const {
            cluster: { kube },
            held,
            inputs,
            nodeName,
            handover,
        } = operation;
        const pods = podsToEvict(await kube.podsOn(nodeName), inputs.drain);
        const evicting = new Set(pods.map(({ uid }) => uid));
        const reader = new WorkloadReader(kube.workloads);
        // When scaling down ("shrink"), no node replaces this one, so replicas that cannot move only cause a warning.
        const isRequired = handover?.kind !== "shrink" && !isWaived(operation);
        const drained = {
            ...note,
            nodes: operation.clusterFacts.nodes,
            needsRoom: isRequired && handover?.kind === "replacement",
        };
        /**
         * Evicts all but one of the workload's Ready pods. Returns false if there is nothing to wait for, or if an
         * eviction is refused; the drain that follows handles such pods.
         */
        const move = async (workload: ObservedWorkload): Promise<boolean> => {
            const last = lastServingPod(withSettledPods(workload, kube.now(), evicting), evicting, drained);
            const others = last === undefined ? [] : readyPods(workload).filter((pod) => pod.uid !== last.uid);
            for (const pod of pods.filter(({ uid }) => others.some((other) => other.uid === uid))) {
                await held.assertHeld();
                await turn.assertHeld();
                if (typeof (await kube.evict(pod, gracePeriodOf(inputs.drain))) === "object") return false;
            }
            return last !== undefined;
        };
        let atRisk = note.workloads;
        const poll = async (): Promise<PollResult<Outcome>> => {
            const moving: ObservedWorkload[] = [];
            for (const workload of await reader.observe(atRisk)) if (await move(workload)) moving.push(workload);
            atRisk = moving;
            if (moving.length === 0 || (await watch?.pollKubelet()) === true) return { done: undefined };
            const states = moving.map((one) => shortfallOf(one, drained)?.what ?? workloadName(one));
            const seen = `${redactedLine(shortList(states), inputs)}: no replica is Ready on another Node`;
            const fails = isRequired && moving.some((one) => one.ready > 1 && !sharesClaim(one));
            return deadline.expired && !fails ? { done: withWarning(seen) } : { seen };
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
