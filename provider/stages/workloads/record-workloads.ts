/** Before a drain, saves the baseline of each workload on the Node in a "drain record". recovery.ts waits for them. */
import { type Deadline, waitFor } from "../../basics/deadline";
import { formatCount, shortList } from "../../basics/text";
import { findEarlierAttempt, workloadsToRecord } from "../../decide/workloads/baseline";
import { isAboutToServe } from "../../decide/workloads/replicas";
import { isStillAwaited } from "../../decide/workloads/rules";
import { findNodeByName } from "../../model/membership/node-lookup";
import type { PlannedMove } from "../../model/drains/volume-moves";
import { type DrainRecord, qualifiedName, workloadName, type ReplicaClaim } from "../../model/drains/workloads";
import type { Operation } from "../operation";
import { stageValue, nothingToDo, stage } from "../stage";
import { deleteDrainRecord, readDrainRecords, writeDrainRecord } from "./drain-records";
import { listEvictablePods, readAwaitedWorkloads, readUnrecovered } from "./evidence";
import { policyOf } from "./overrides";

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
        const [pods, storedRecords] = await Promise.all([
            listEvictablePods(kube, nodeName, inputs.drain),
            readDrainRecords(kube),
        ]);
        const records = await forgetRecovered(operation, storedRecords);
        const awaited = await readAwaitedWorkloads(kube, pods, inputs.drain, { isRemoval: handover !== undefined });
        const snapshot = { nodeName, workloads: awaited, writtenAt: kube.now() };
        const isCordoned = findNodeByName(clusterFacts.nodes, nodeName)?.unschedulable;
        const earlier = {
            records,
            isUnfinished: handover !== undefined || isCordoned,
            runBaselines: drainMemory.baselines,
        };
        const workloads = workloadsToRecord(snapshot, earlier).filter((workload) =>
            isStillAwaited(inputs.drain, workload),
        );
        const { claimsToRecreate: plannedClaims = [], lostClaims = [] } = progress.volumePlan ?? {};
        // An earlier attempt may have deleted a claim and left its pod Pending.
        const attempt = findEarlierAttempt(nodeName, snapshot.writtenAt, earlier);
        const claimsToRecreate = mergeClaims(attempt?.claimsToRecreate, plannedClaims);
        const movedClaims = mergeClaims(
            attempt?.movedClaims,
            plannedMovesOf(operation).flatMap(({ claims }) => claims),
        );
        if (workloads.length + claimsToRecreate.length + movedClaims.length === 0) {
            if (records.some((record) => record.nodeName === nodeName)) await deleteDrainRecord(kube, snapshot);
            return stageValue(undefined, nothingToDo("none runs here"));
        }
        const drainRecord: DrainRecord = {
            ...snapshot,
            workloads,
            lostClaims,
            ...(claimsToRecreate.length > 0 && { claimsToRecreate }),
            ...(movedClaims.length > 0 && { movedClaims }),
            // For "delete-first", name the successor's Pulumi resource (`owner`), so that its join finds this record.
            ...(handover?.pendingSuccessor && {
                successor: handover.pendingSuccessor.owner,
                isWaived: policyOf(operation).protection === "none",
            }),
        };
        await writeDrainRecord(kube, drainRecord);
        for (const workload of workloads) drainMemory.baselines.set(workloadName(workload), workload.ready);
        return stageValue(drainRecord, formatCount(workloads.length, "workload"));
    },
    { retriesApi: true },
);

/** The moves that `checkLossesBeforeDrain` has planned for this removal. */
export function plannedMovesOf({ handover, progress }: Operation): readonly PlannedMove[] {
    return (handover && progress.volumePlan?.moves) ?? [];
}

export function mergeClaims<Claim extends ReplicaClaim>(
    earlier: readonly Claim[] | undefined,
    planned: readonly Claim[],
): Claim[] {
    return [...new Map([...(earlier ?? []), ...planned].map((claim) => [claim.uid, claim])).values()];
}

/** Deletes the records with `isUnrecovered` that no longer apply, and returns all others. */
async function forgetRecovered(
    { cluster: { kube } }: Operation,
    records: readonly DrainRecord[],
): Promise<DrainRecord[]> {
    const kept: DrainRecord[] = [];
    for (const record of records) {
        if (record.isUnrecovered && (await readUnrecovered(kube, record)).length === 0)
            await deleteDrainRecord(kube, record);
        else kept.push(record);
    }
    return kept;
}

/** Takes the workloads of pods that have succeeded off the record, because no new pod follows those. */
export async function forgetSucceeded(
    { cluster, drainMemory }: Operation,
    record: DrainRecord,
    podUids: readonly string[],
): Promise<DrainRecord> {
    const finished = record.workloads.filter(({ finishingUids = [] }) =>
        finishingUids.some((uid) => podUids.includes(uid)),
    );
    if (finished.length === 0) return record;
    const updated = { ...record, workloads: record.workloads.filter((workload) => !finished.includes(workload)) };
    await writeDrainRecord(cluster.kube, updated);
    for (const workload of finished) drainMemory.baselines.delete(workloadName(workload));
    return updated;
}
