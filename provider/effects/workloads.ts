/**
 * The evicted workloads of an abandoned drain. For example, w2 is to replace w1, but the pods drained from w1 fail on
 * w2. The user reverts the program, so w1 stays and w2 is removed. The workloads in w1's record are then awaited.
 */
import { isExpired } from "../decide/workloads/baseline";
import { findShortfall } from "../decide/workloads/recovery";
import { inServiceNodeNames } from "../decide/workloads/successors";
import { otherDrift } from "../model/drift";
import type { DrainRecord } from "../model/drains/workloads";
import { type Operation, runsWorkloads } from "../stages/operation";
import { deleteDrainRecord, readDrainRecords } from "../stages/workloads/drain-records";
import { WorkloadReader } from "../stages/workloads/reader";
import { ONLY_WARN, waitForWorkloads } from "../stages/workloads/recovery";
import type { Effect } from "./effect";

export const workloadsEffect: Effect<DrainRecord> = {
    kind: "workloads",
    find: async (source) =>
        (await readDrainRecords(source))
            .filter(({ isUnrecovered }) => !isUnrecovered)
            .map((record) => ({
                record,
                nodeName: record.nodeName,
                isUnreported: isExpired(record, source.now()),
                drift: otherDrift(`the workloads of Node ${record.nodeName} have not been checked since its drain`),
            })),
    assess: async (operation, record) => ({ canRecover: await mayAwait(operation, record) }),
    async settle(operation, records) {
        for (const record of records) {
            await waitForWorkloads(operation, record, { policy: ONLY_WARN });
            await deleteDrainRecord(operation.cluster.kube, record);
        }
    },
};

async function mayAwait(operation: Operation, record: DrainRecord): Promise<boolean> {
    const {
        cluster: { kube },
        clusterFacts,
        inputs,
        departures,
        nodeName,
    } = operation;
    if (!runsWorkloads(operation)) return false;
    // The program's Nodes that are schedulable and have no unfinished change. The list is empty while any Node still
    // awaits removal, because an evicted pod may be stuck on that Node (w2 in the example).
    const inService = inServiceNodeNames({ ...clusterFacts, nodes: await kube.nodes() }, inputs.owner, departures());
    if (inService.includes(record.nodeName)) return true;
    if (record.nodeName !== nodeName) return false;
    // A retained node never leaves, and an administrator's cordon may stay. Neither must keep the record open.
    const workloads = await new WorkloadReader(kube.workloads).observe(record.workloads);
    return (
        isExpired(record, kube.now()) ||
        workloads.every((one) => findShortfall(one, { ...record, nodes: [] }) === undefined)
    );
}
