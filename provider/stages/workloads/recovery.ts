/**
 * Before a drain, saves a drain record in the cluster: the Node's workloads and their Ready counts. Afterwards, waits
 * until the workloads are back at those counts (safety.md 38).
 *
 * `operation.handover` is set only for a delete, and describes which nodes take over the workloads. Its kind is
 * "delete-first" if the replacement node joins only after this one is removed.
 */
import { type Deadline, type PollResult, waitFor } from "../../basics/deadline";
import { formatCount, shortList } from "../../basics/text";
import { ruleForFinalWait, mayProceed, type RecoveryRule, ruleAfterDrain } from "../../decide/workloads/recovery-rules";
import {
    shouldAwaitReplacement,
    type Shortfall,
    findShortfall,
    applyMinReadyTime,
    workloadsToRecord,
} from "../../decide/workloads/recovery";
import { findNodeByName } from "../../model/node-lookup";
import { redactToSingleLine } from "../../model/secrets";
import { type DrainRecord, workloadName, type WorkloadPod } from "../../model/workloads";
import type { Kube } from "../../adapters/kube";
import type { DrainInputs } from "../../model/inputs";
import { podsToEvict } from "../node/drain-round";
import { type Operation, runsWorkloads } from "../operation";
import { stageValue, milestone, nothingToDo, stage } from "../stage";
import { deleteDrainRecord, readDrainRecords, writeDrainRecord } from "./drain-records";
import { isRecoveryWaived, recoveryAdvice } from "./overrides";
import { WorkloadReader } from "./reader";
import { idleNodeNames } from "../../decide/workloads/successors";

const WAIT_STAGE = "waiting for workloads";

/** The pods that a drain would evict now. */
export async function listEvictablePods(kube: Kube, nodeName: string, settings: DrainInputs): Promise<WorkloadPod[]> {
    const uids = new Set(podsToEvict(await kube.podsOn(nodeName), settings).map(({ uid }) => uid));
    return uids.size === 0 ? [] : (await kube.workloads.podsOn(nodeName)).filter(({ uid }) => uids.has(uid));
}

/**
 * Saves and returns the drain record. Returns undefined if no workload has to be awaited, for example on a broken node
 * or in `pulumi destroy`.
 */
export const recordWorkloads = stage(
    "noting the workloads",
    ({ timeouts }) => timeouts.api,
    async (operation: Operation, shouldRecord: boolean) => {
        if (!shouldRecord) return stageValue(undefined, nothingToDo("none is awaited"));
        const {
            cluster: { kube },
            nodeName,
            inputs,
            handover,
            progress,
        } = operation;
        const [pods, drainRecords] = await Promise.all([
            listEvictablePods(kube, nodeName, inputs.drain),
            readDrainRecords(kube),
        ]);
        const currentWorkloads = await new WorkloadReader(kube.workloads).countReadyPods(
            pods.filter(shouldAwaitReplacement),
        );
        const snapshot = {
            nodeName,
            writtenAt: kube.now(),
            workloads: currentWorkloads.map(({ pods: _, replicas: __, ...recordedFields }) => recordedFields),
        };
        const workloads = workloadsToRecord(
            snapshot,
            drainRecords,
            findNodeByName(operation.clusterFacts.nodes, nodeName)?.unschedulable,
        );
        if (workloads.length === 0) {
            if (drainRecords.some((record) => record.nodeName === nodeName)) await deleteDrainRecord(kube, snapshot);
            return stageValue(undefined, nothingToDo("none runs here"));
        }
        const drainRecord: DrainRecord = {
            ...snapshot,
            workloads,
            lostClaims: progress.lostClaims ?? [],
            // If the node is deleted before its replacement joins, the replacement waits for these workloads.
            ...(handover?.pendingSuccessor && {
                successor: handover.pendingSuccessor.owner,
                isWaived: isRecoveryWaived(operation),
            }),
        };
        await writeDrainRecord(kube, drainRecord);
        return stageValue(drainRecord, formatCount(workloads.length, "workload"));
    },
    { retriesApi: true },
);

/**
 * Waits for the workloads after a removal's drain, while the removal can still be undone. Returns true if a workload
 * cannot recover until the Node is deleted.
 */
export async function awaitWorkloadsAfterDrain(
    operation: Operation,
    drainRecord: DrainRecord | undefined,
): Promise<boolean> {
    const { handover, cluster } = operation;
    if (drainRecord === undefined || handover === undefined || handover.kind === "delete-first") return false;
    const deferredShortfalls = await waitForWorkloads(
        operation,
        drainRecord,
        ruleAfterDrain(handover.kind, isRecoveryWaived(operation)),
    );
    if (deferredShortfalls.length === 0) await deleteDrainRecord(cluster.kube, drainRecord);
    return deferredShortfalls.length > 0;
}

/**
 * Waits for the workloads after the Node is deleted. If the node was already broken, deletes its drain record without
 * waiting.
 */
export async function awaitWorkloadsAfterRemoval(operation: Operation): Promise<void> {
    const { handover, clusterFacts, cluster, nodeName } = operation;
    if (handover === undefined || !runsWorkloads(operation)) return;
    const drainRecords = await readDrainRecords(cluster.kube);
    const nodeRecord = drainRecords.find((record) => record.nodeName === nodeName);
    if (nodeRecord !== undefined && (handover.kind !== "delete-first" || nodeRecord.successor === undefined)) {
        // If the Node was gone before this operation began, an interrupted removal is being resumed.
        const isResumed = findNodeByName(clusterFacts.nodes, nodeName) === undefined;
        if (handover.kind !== "destroy" && (handover.isServing || isResumed))
            await waitForWorkloads(
                operation,
                nodeRecord,
                ruleForFinalWait(handover.kind === "replacement" && !isRecoveryWaived(operation)),
            );
        await deleteDrainRecord(cluster.kube, nodeRecord);
    }
    if (drainRecords.some((record) => record !== nodeRecord) && handover.kind !== "delete-first")
        await awaitWorkloadsAfterRevert(operation);
}

/**
 * If the user reverts a replacement, the original nodes stay and the new nodes are removed. This waits for the
 * workloads that were drained from the original nodes, and deletes their drain records. It does so only when the last
 * new node is removed, because an evicted pod may be stuck on a new node until then.
 */
export async function awaitWorkloadsAfterRevert(operation: Operation): Promise<void> {
    const {
        cluster: { kube },
        clusterFacts,
        inputs,
        departures,
    } = operation;
    const drainRecords = runsWorkloads(operation) ? await readDrainRecords(kube) : [];
    if (drainRecords.length === 0) return;
    const retainedNodeNames = idleNodeNames({ ...clusterFacts, nodes: await kube.nodes() }, inputs.owner, departures());
    for (const drainRecord of drainRecords.filter(({ nodeName }) => retainedNodeNames.includes(nodeName))) {
        await waitForWorkloads(operation, drainRecord, ruleForFinalWait(false));
        await deleteDrainRecord(kube, drainRecord);
    }
}

/**
 * Once a node is in service, waits for the workloads that were drained from it, or from a node that it replaces and
 * that was deleted first. Unless `isRequired`, workloads that do not recover only cause a warning.
 */
export async function awaitDrainedWorkloads(operation: Operation, isRequired: boolean): Promise<void> {
    const {
        cluster: { kube },
        nodeName,
        inputs,
    } = operation;
    if (!runsWorkloads(operation)) return;
    for (const drainRecord of await readDrainRecords(kube)) {
        if (drainRecord.nodeName !== nodeName && drainRecord.successor !== inputs.owner) continue;
        const isCordoned = (await kube.node(nodeName))?.unschedulable === true;
        const rule = ruleForFinalWait(
            isRequired && !isRecoveryWaived(operation) && drainRecord.isWaived !== true,
            isCordoned,
        );
        if (inputs.drain.enabled) await waitForWorkloads(operation, drainRecord, rule);
        await deleteDrainRecord(kube, drainRecord);
    }
}

/**
 * At the end of a join, waits for the workloads of the replaced node. If a broken node has rejoined ("rebuilt"),
 * failures only warn, because its workloads may need another node that is down.
 */
export function awaitPredecessorWorkloads(operation: Operation): Promise<void> {
    return awaitDrainedWorkloads(operation, operation.progress.origin !== "rebuilt");
}

/**
 * Waits for the workloads in the drain record. Returns the unrecovered workloads that `rule` postpones until the Node
 * is deleted. A workload that has recovered once is not read again.
 */
const waitForWorkloads = milestone(
    WAIT_STAGE,
    ({ drain }) => drain.timeout,
    async (operation: Operation, drainRecord: DrainRecord, rule: RecoveryRule, deadline: Deadline) => {
        const { cluster, clusterFacts, inputs, log, nodeName } = operation;
        const reader = new WorkloadReader(cluster.kube.workloads);
        const drainContext = {
            ...drainRecord,
            nodes: clusterFacts.nodes,
            isLeaving: operation.handover !== undefined && drainRecord.nodeName === nodeName,
        };
        const isDeferred = ({ cause }: Shortfall): boolean => rule.deferredCauses.includes(cause);
        const describeShortfalls = (shortfalls: readonly Shortfall[]): string[] =>
            shortfalls.filter((entry) => !isDeferred(entry)).map(({ what }) => redactToSingleLine(what, inputs));
        let pendingWorkloads = drainRecord.workloads;
        let lastChange = { causes: "", since: 0 };
        const poll = async (): Promise<PollResult<readonly Shortfall[]>> => {
            const shortfalls = (await reader.observe(pendingWorkloads)).flatMap(
                (entry) => findShortfall(applyMinReadyTime(entry, cluster.kube.now()), drainContext) ?? [],
            );
            pendingWorkloads = pendingWorkloads.filter((entry) =>
                shortfalls.some(({ workload }) => workload === workloadName(entry)),
            );
            const causes = shortfalls.map(({ cause }) => cause).join();
            if (causes !== lastChange.causes) lastChange = { causes, since: performance.now() };
            const waitState = { unchangedForMs: performance.now() - lastChange.since, isExpired: deadline.expired };
            if (mayProceed(shortfalls, rule, waitState)) return { done: shortfalls };
            return { seen: shortList(describeShortfalls(shortfalls), undefined, "; ") };
        };
        const shortfalls = await waitFor({
            ...{ stage: WAIT_STAGE, host: nodeName, deadline, poll, interval: 1000, maxInterval: 5000 },
            topic: "workloads",
            advice: recoveryAdvice(operation),
            // Only the wait right after a removal's drain postpones workloads, and the removal can still be undone
            // then.
            isReversible: rule.deferredCauses.length > 0,
        });
        const warnings = describeShortfalls(shortfalls);
        for (const what of warnings) log.warn(`after the drain of Node ${drainRecord.nodeName}, ${what}`);
        const recoveredCount = drainRecord.workloads.length - shortfalls.length;
        return stageValue(
            shortfalls.filter(isDeferred),
            `${recoveredCount} of ${drainRecord.workloads.length} recovered`,
        );
    },
);
