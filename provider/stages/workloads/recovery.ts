/**
 * A drain ends when the pods are evicted, not when their replacements are Ready. Draining w2 right after w1 could
 * therefore take down an application's last replica. This file waits for evicted workloads to recover (safety.md 38).
 *
 * Before a drain, `recordWorkloads` saves a "drain record" in the cluster: the Node's workloads and the number of Ready
 * pods of each. The `await…` functions wait until the workloads are back at those numbers, and the record is then
 * deleted. `operation.handover` is set only when a node is removed.
 */
import type { Kube } from "../../adapters/kube";
import type { Deadline } from "../../basics/deadline";
import { isFailure } from "../../basics/errors";
import { awaitedPodsOf, awaitsNodeDeletion, mayProceed, type Policy } from "../../decide/workloads/protection";
import { applyMinReadyTime, findShortfall, type Shortfall } from "../../decide/workloads/recovery";
import { isStillAwaited } from "../../decide/workloads/rules";
import { findNodeByName } from "../../model/membership/node-lookup";
import { type DrainRecord, workloadName } from "../../model/drains/workloads";
import { type Operation, runsWorkloads } from "../operation";
import { stageValue, loggedStage } from "../stage";
import { reportMoves } from "../volumes/report-moves";
import { podRuleAdvice } from "./loss-advice";
import { describeLosses } from "./refuse-losses";
import { deleteDrainRecord, readDrainRecords, writeDrainRecord } from "./drain-records";
import { readDrainContext } from "./evidence";
import { policyOf } from "./overrides";
import { WorkloadReader } from "./reader";
import { deleteOrphanedPods } from "./recreate-claims";
import { awaitSynced } from "./synced";
import { warnOfUnmanagedCopies } from "./unmanaged-copies";
import { bestEffort } from "../../basics/best-effort";
import { allowSlowStarts, type PodPollResult, waitForDrainedPods } from "./slow-starts";

const WAIT_STAGE = "waiting for workloads";
export const ONLY_WARN: Policy = { protection: "none", kind: undefined };

/**
 * The first wait of a removal: the Node is drained but still exists, so the removal can be undone. Returns true if some
 * workloads may recover only after the Node is deleted, and are left to `awaitWorkloadsAfterRemoval`.
 */
export async function awaitWorkloadsAfterDrain(operation: Operation, drainRecord: DrainRecord): Promise<boolean> {
    return waitForWorkloads(operation, drainRecord, { policy: policyOf(operation), isFirstWait: true });
}

/**
 * The second wait of a removal, after the Node is deleted. If the node was already broken (`isServing` is false), its
 * drain record is deleted without waiting.
 */
export async function awaitWorkloadsAfterRemoval(operation: Operation): Promise<void> {
    const { handover, clusterFacts, cluster, nodeName } = operation;
    if (handover === undefined || !runsWorkloads(operation)) return;
    const drainRecords = await readDrainRecords(cluster.kube);
    const nodeRecord = drainRecords.find((record) => record.nodeName === nodeName);
    // In a "delete-first" replacement, leave the record for the successor's join.
    const isLeftForSuccessor = handover.kind === "delete-first" && nodeRecord?.successor !== undefined;
    if (nodeRecord !== undefined && !isLeftForSuccessor) {
        // If the Node was gone before this operation began, an interrupted removal is being resumed.
        const isResumed = findNodeByName(clusterFacts.nodes, nodeName) === undefined;
        if (handover.kind !== "destroy" && (handover.isServing || isResumed)) {
            const policy = handover.kind === "delete-first" ? ONLY_WARN : policyOf(operation);
            await waitForWorkloads(operation, nodeRecord, { policy });
            if (policy !== ONLY_WARN) await awaitSynced(operation, nodeRecord);
        }
        await deleteDrainRecord(cluster.kube, nodeRecord);
    }
    await reportMoves(operation);
}

/**
 * The wait at the end of an update or a join, when the node is in service. Covers the node's own drain record, and any
 * record that names the node as successor. Unless `isRequired`, a shortfall only causes a warning.
 */
export async function awaitWorkloadsAfterStart(operation: Operation, isRequired: boolean): Promise<void> {
    const {
        cluster: { kube },
        nodeName,
        inputs,
    } = operation;
    if (!runsWorkloads(operation)) return;
    for (const drainRecord of await readDrainRecords(kube)) {
        if (drainRecord.nodeName !== nodeName && drainRecord.successor !== inputs.owner) continue;
        const isCordoned = (await kube.node(nodeName))?.unschedulable === true;
        const policy = isRequired && drainRecord.isWaived !== true ? policyOf(operation) : ONLY_WARN;
        if (inputs.drain.enabled) await waitForWorkloads(operation, drainRecord, { policy, isCordoned });
        if (policy !== ONLY_WARN) await awaitSynced(operation, drainRecord);
        await deleteDrainRecord(kube, drainRecord);
    }
}

/**
 * At the end of a join, waits for the workloads of the replaced node. "rebuilt" means that a broken node was removed
 * and joined again. A shortfall then only causes a warning, because the workload may need another node that is down.
 */
export function awaitWorkloadsAfterJoin(operation: Operation): Promise<void> {
    return awaitWorkloadsAfterStart(operation, operation.progress.origin !== "rebuilt");
}

interface WaitRule {
    readonly policy: Policy;
    /** The wait after a removal's drain, which Ctrl-C may abort. It ignores what `awaitsNodeDeletion`. */
    readonly isFirstWait?: boolean;
    /** An administrator keeps the Node cordoned. Pods that need it stay Pending, which is not a failure. */
    readonly isCordoned?: boolean;
}

/**
 * Polls the workloads in the drain record. A shortfall that stops the operation fails the wait at its timeout, and any
 * other ends in a warning. Returns true if it has ignored a shortfall. A workload that has recovered is not read again.
 */
export const waitForWorkloads = loggedStage(
    WAIT_STAGE,
    ({ drain }) => drain.timeout,
    async (operation: Operation, drainRecord: DrainRecord, rule: WaitRule, deadline: Deadline) => {
        const { kube } = operation.cluster;
        const { policy, isFirstWait = false, isCordoned = false } = rule;
        const reader = new WorkloadReader(kube.workloads);
        const isAwaited = (shortfall: Shortfall): boolean => !isFirstWait || !awaitsNodeDeletion(policy, shortfall);
        const policyFor = ({ kind }: Shortfall): Policy =>
            isCordoned && (kind === "unschedulable" || kind === "spread") ? ONLY_WARN : policy;
        let pendingWorkloads = drainRecord.workloads.filter((workload) =>
            isStillAwaited(operation.inputs.drain, workload),
        );
        let awaited: readonly Shortfall[] = [];
        // The patience for a shortfall that only warns restarts whenever the causes change.
        let lastChange = { causes: "", since: 0 };
        const poll = async (): Promise<PodPollResult<readonly Shortfall[]>> => {
            await deleteOrphanedPods(kube, drainRecord.claimsToRecreate ?? []);
            const workloads = (await reader.observe(pendingWorkloads)).map((one) => applyMinReadyTime(one, kube.now()));
            const context = await readDrainContext(operation, drainRecord, workloads);
            const shortfalls = workloads.flatMap((workload) => findShortfall(workload, context) ?? []);
            const unrecoveredNames = shortfalls.map(({ workload }) => workload);
            pendingWorkloads = pendingWorkloads.filter((workload) => unrecoveredNames.includes(workloadName(workload)));
            const causes = shortfalls.map(({ kind }) => kind).join();
            if (causes !== lastChange.causes) lastChange = { causes, since: performance.now() };
            awaited = shortfalls.filter(isAwaited);
            // Not left to the wait, because the verdict and the record below depend on the deadline.
            await allowSlowStarts(operation, deadline, () => awaitedPodsOf(awaited));
            const waitedMs = deadline.expired ? Infinity : performance.now() - lastChange.since;
            const isOver = awaited.every((shortfall) => mayProceed(policyFor(shortfall), shortfall, waitedMs));
            if (isOver || deadline.expired) await recordUnrecovered(kube, drainRecord, awaited);
            return isOver ? { done: shortfalls } : { pendingReason: describeLosses(operation, awaited) };
        };
        const wait = { stage: WAIT_STAGE, deadline, maxInterval: 5000, isReversible: isFirstWait };
        const shortfalls = await waitForDrainedPods(operation, wait, poll).catch((error: unknown) => {
            const advice = podRuleAdvice(operation, awaited).join("\n");
            throw isFailure(error, "timeout") && advice !== "" ? error.withAddedAdvice(advice) : error;
        });
        for (const shortfall of shortfalls.filter(isAwaited)) {
            operation.log.warn(
                `after the drain of Node ${drainRecord.nodeName}, ${describeLosses(operation, [shortfall])}`,
            );
            // Later drains need not wait for the same pods.
            operation.drainMemory.baselines.delete(shortfall.workload);
        }
        await bestEffort(warnOfUnmanagedCopies(operation, drainRecord));
        const { length: total } = drainRecord.workloads;
        return stageValue(!shortfalls.every(isAwaited), `${total - shortfalls.length} of ${total} recovered`);
    },
);

/** Stores the baseline of a workload whose owner creates no pod, so that neither this run nor a retry takes another. */
async function recordUnrecovered(
    kube: Kube,
    drainRecord: DrainRecord,
    shortfalls: readonly Shortfall[],
): Promise<void> {
    for (const { workload: name } of shortfalls.filter(({ kind }) => kind === "no-pod")) {
        const workloads = drainRecord.workloads.filter((workload) => workloadName(workload) === name);
        await writeDrainRecord(kube, {
            nodeName: name,
            writtenAt: kube.now(),
            workloads,
            lostClaims: [],
            isUnrecovered: true,
        });
    }
}
