/**
 * Keeps the overlap of old and new Nodes from raising a workload's baseline. For example, three replicas that may not
 * share a Node run on two workers. The third is Ready only while the workers are being replaced, and must not be
 * required afterwards.
 */
import type { Kube } from "../../adapters/kube";
import { bestEffort } from "../../basics/best-effort";
import { isExpired, isReplacementUnfinished } from "../../decide/workloads/baseline";
import { isObject, objectOrEmpty } from "../../model/raw-object";
import { type PreJoinRecord, workloadName } from "../../model/drains/workloads";
import { type Operation, runsWorkloads } from "../operation";
import { readDrainRecords } from "./drain-records";
import { leavingNamesOf } from "./leaving-nodes";
import { WorkloadReader } from "./reader";

/** On the `kube-system` namespace: a `PreJoinRecord` as JSON. */
const PRE_JOIN_ANNOTATION = "pulumi-mke/before-join";

/** Call before the new Node registers. A failure is ignored, because a missing record only makes removals stricter. */
export async function recordBeforeJoin(operation: Operation): Promise<void> {
    const { cluster, clusterFacts } = operation;
    const leavingNames = new Set(runsWorkloads(operation) ? leavingNamesOf(operation) : []);
    const leaving = clusterFacts.nodes.filter(({ name }) => leavingNames.has(name));
    if (leaving.length === 0) return;
    const write = async ({ kube } = cluster): Promise<void> => {
        if (isReplacementUnfinished(await readPreJoinRecord(kube), leaving)) return;
        const record: PreJoinRecord = {
            writtenAt: kube.now(),
            nodeCount: clusterFacts.nodes.length,
            leavingUids: leaving.map(({ uid }) => uid),
            ready: await countWorkloadsWithPendingPods(kube),
        };
        await kube.annotateCluster({ [PRE_JOIN_ANNOTATION]: JSON.stringify(record) });
    };
    await bestEffort(write());
}

async function countWorkloadsWithPendingPods(kube: Kube): Promise<Record<string, number>> {
    const pods = (await kube.workloads.unscheduledPods()).filter(({ state }) => state === "unschedulable");
    if (pods.length === 0) return {};
    const workloads = await new WorkloadReader(kube.workloads).observeWorkloadsOf(pods);
    // A pod that is Pending because of an unfinished drain is not the normal state.
    const drainedNames = (await readDrainRecords(kube)).flatMap((record) => record.workloads.map(workloadName));
    const undisturbed = workloads.filter(
        (workload) => workload.ready > 0 && !drainedNames.includes(workloadName(workload)),
    );
    return Object.fromEntries(undisturbed.map((workload) => [workloadName(workload), workload.ready]));
}

/** Undefined if there is no record, or if it is malformed or has expired. */
export async function readPreJoinRecord(kube: Kube): Promise<PreJoinRecord | undefined> {
    const text = (await kube.clusterAnnotations())[PRE_JOIN_ANNOTATION] ?? "";
    try {
        const record: unknown = JSON.parse(text);
        const { writtenAt, leavingUids, ready } = objectOrEmpty(record);
        const isValid = typeof writtenAt === "number" && Array.isArray(leavingUids) && isObject(ready);
        return isValid && !isExpired({ writtenAt }, kube.now()) ? (record as PreJoinRecord) : undefined;
    } catch {
        return undefined;
    }
}
