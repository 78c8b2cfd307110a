/** Keeps a drain from taking down two replicas with local volumes at once. */
import type { Deadline } from "../../basics/deadline";
import { applyMinReadyTime, findShortfall } from "../../decide/workloads/recovery";
import { belongsTo } from "../../decide/workloads/replicas";
import type { DrainRecord, ReplicaClaim } from "../../model/drains/workloads";
import type { Operation } from "../operation";
import { stage } from "../stage";
import { policyOf } from "./overrides";
import { WorkloadReader } from "./reader";
import { deleteOrphanedPods } from "./recreate-claims";
import { describeLosses } from "./refuse-losses";
import { type PodPollResult, waitForDrainedPods } from "./slow-starts";
import { awaitedPodsOf } from "../../decide/workloads/protection";

const STAGE = "waiting for the previous replica";

/** Waits until the workloads of `claims` are back at their baselines. Their pods on the drained Node count. */
export const awaitReplicas = stage(
    STAGE,
    ({ drain }) => drain.timeout,
    (operation: Operation, record: DrainRecord, claims: readonly ReplicaClaim[], deadline: Deadline) => {
        const {
            cluster: { kube },
            clusterFacts: { nodes },
        } = operation;
        const reader = new WorkloadReader(kube.workloads);
        const workloads = record.workloads.filter((workload) => claims.some((claim) => belongsTo([workload], claim)));
        const poll = async (): Promise<PodPollResult<undefined>> => {
            await deleteOrphanedPods(kube, record.claimsToRecreate ?? []);
            const shortfalls = (await reader.observe(workloads)).flatMap(
                (workload) => findShortfall(applyMinReadyTime(workload, kube.now()), { ...record, nodes }) ?? [],
            );
            if (shortfalls.every(({ kind }) => kind === "spread")) return { done: undefined };
            return {
                pendingReason: describeLosses(operation, shortfalls),
                awaitedPods: () => awaitedPodsOf(shortfalls),
                atTimeout: policyOf(operation).protection === "none" && { done: undefined },
            };
        };
        return waitForDrainedPods(operation, { stage: STAGE, deadline }, poll);
    },
);
