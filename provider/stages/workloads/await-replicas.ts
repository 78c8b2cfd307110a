/** Keeps a drain from taking down two replicas with local volumes at once. */
import { type Deadline, type PollResult, waitFor } from "../../basics/deadline";
import { applyMinReadyTime, findShortfall } from "../../decide/workloads/recovery";
import { belongsTo } from "../../decide/workloads/replicas";
import type { DrainRecord, ReplicaClaim } from "../../model/workloads";
import type { Operation } from "../operation";
import { stage } from "../stage";
import { policyOf, recoveryAdvice } from "./overrides";
import { WorkloadReader } from "./reader";
import { deleteOrphanedPods } from "./recreate-claims";
import { describeLosses } from "./refuse-losses";
import { allowSlowStarts } from "./slow-starts";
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
            nodeName,
        } = operation;
        const reader = new WorkloadReader(kube.workloads);
        const workloads = record.workloads.filter((workload) => claims.some((claim) => belongsTo([workload], claim)));
        const poll = async (): Promise<PollResult<undefined>> => {
            await deleteOrphanedPods(kube, record.claimsToRecreate ?? []);
            const shortfalls = (await reader.observe(workloads)).flatMap(
                (workload) => findShortfall(applyMinReadyTime(workload, kube.now()), { ...record, nodes }) ?? [],
            );
            await allowSlowStarts(operation, deadline, () => awaitedPodsOf(shortfalls));
            const isWaived = deadline.expired && policyOf(operation).protection === "none";
            return isWaived || shortfalls.every(({ kind }) => kind === "spread")
                ? { done: undefined }
                : { pendingReason: describeLosses(operation, shortfalls) };
        };
        const advice = recoveryAdvice(operation);
        return waitFor({
            stage: STAGE,
            host: nodeName,
            deadline,
            interval: 1000,
            isReversible: true,
            topic: "workloads",
            advice,
            poll,
        });
    },
);
