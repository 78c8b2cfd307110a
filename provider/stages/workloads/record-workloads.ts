/** Before a drain, saves the baseline of each workload on the Node in a "drain record". recovery.ts waits for them. */
import { type Deadline, waitFor } from "../../basics/deadline";
import { formatCount, shortList } from "../../basics/text";
import { findEarlierAttempt, isExpired, workloadsToRecord } from "../../decide/workloads/baseline";
import { findShortfall } from "../../decide/workloads/recovery";
import { isAboutToServe } from "../../decide/workloads/replicas";
import { findNodeByName } from "../../model/node-lookup";
import { type DrainRecord, qualifiedName, workloadName } from "../../model/workloads";
import type { Operation } from "../operation";
import { stageValue, nothingToDo, stage } from "../stage";
import { deleteDrainRecord, readDrainRecords, writeDrainRecord } from "./drain-records";
import { listEvictablePods, readAwaitedWorkloads } from "./evidence";
import { policyOf } from "./overrides";
import { WorkloadReader } from "./reader";

const STARTING_STAGE = "waiting for starting pods";

/**
 * Before a removal's drain, lets the Node's starting pods become Ready. A pod that has just restarted would otherwise be
 * missing from its workload's baseline, and nobody would wait for it after its eviction.
 */
export const waitForStartingPods = stage(
    STARTING_STAGE,
    ({ drain }) => drain.timeout,
    ({ cluster: { kube }, inputs, nodeName }: Operation, deadline: Deadline) =>
        waitFor<undefined>({
            stage: STARTING_STAGE,
            deadline,
            interval: 1000,
            isReversible: true,
            poll: async () => {
                const pods = await listEvictablePods(kube, nodeName, inputs.drain);
                const starting = pods.filter((pod) => isAboutToServe(pod, kube.now()));
                if (starting.length === 0 || deadline.expired) return { done: undefined };
                return { pendingReason: shortList(starting.map(qualifiedName)) };
            },
        }),
);

/**
 * Saves and returns the drain record. Returns undefined if no workload has to be awaited, for example on a broken node
 * or in `pulumi destroy`.
 */
export const recordWorkloads = stage(
    "noting the workloads",
    ({ timeouts }) => timeouts.api,
    async (operation: Operation, shouldRecord: boolean) => {
        if (!shouldRecord) return stageValue(undefined, nothingToDo("none is awaited"));
        const { cluster, clusterFacts, drainMemory, handover, inputs, nodeName, progress } = operation;
        const { kube } = cluster;
        const [pods, records] = await Promise.all([
            listEvictablePods(kube, nodeName, inputs.drain),
            readDrainRecords(kube),
        ]);
        await forgetRecovered(operation, records);
        const snapshot = { nodeName, workloads: await readAwaitedWorkloads(kube, pods), writtenAt: kube.now() };
        const isCordoned = findNodeByName(clusterFacts.nodes, nodeName)?.unschedulable;
        const earlier = {
            records,
            isUnfinished: handover !== undefined || isCordoned,
            runBaselines: drainMemory?.baselines,
        };
        const workloads = workloadsToRecord(snapshot, earlier);
        const { claimsToRecreate: plannedClaims = [], lostClaims = [] } = progress;
        // An earlier attempt may have deleted a claim and left its pod Pending.
        const earlierClaims = findEarlierAttempt(nodeName, snapshot.writtenAt, earlier)?.claimsToRecreate ?? [];
        const claimsToRecreate = [
            ...new Map([...earlierClaims, ...plannedClaims].map((claim) => [claim.uid, claim])).values(),
        ];
        if (workloads.length + claimsToRecreate.length === 0) {
            if (records.some((record) => record.nodeName === nodeName)) await deleteDrainRecord(kube, snapshot);
            return stageValue(undefined, nothingToDo("none runs here"));
        }
        const drainRecord: DrainRecord = {
            ...snapshot,
            workloads,
            lostClaims,
            ...(claimsToRecreate.length > 0 && { claimsToRecreate }),
            // For "delete-first", name the successor's Pulumi resource (`owner`), so that its join finds this record.
            ...(handover?.pendingSuccessor && {
                successor: handover.pendingSuccessor.owner,
                isWaived: policyOf(operation).protection === "none",
            }),
        };
        await writeDrainRecord(kube, drainRecord);
        for (const workload of workloads) drainMemory?.baselines.set(workloadName(workload), workload.ready);
        return stageValue(drainRecord, formatCount(workloads.length, "workload"));
    },
    { retriesApi: true },
);

/** Deletes the records with `isUnrecovered` that have expired, or whose workload has recovered after all. */
async function forgetRecovered({ cluster: { kube } }: Operation, records: readonly DrainRecord[]): Promise<void> {
    for (const record of records.filter(({ isUnrecovered }) => isUnrecovered)) {
        const workloads = isExpired(record, kube.now())
            ? []
            : await new WorkloadReader(kube.workloads).observe(record.workloads);
        if (!workloads.some((workload) => findShortfall(workload, { ...record, nodes: [] })))
            await deleteDrainRecord(kube, record);
    }
}
