/**
 * A drain ends when the pods are evicted, not when their replacements are Ready. Draining w2 right after w1 could
 * therefore take down an application's last replica. This file waits for evicted workloads to recover (safety.md 38).
 *
 * Before a drain, `recordWorkloads` saves a "drain record" in the cluster: the Node's workloads and the number of Ready
 * pods of each. The `await…` functions wait until the workloads are back at those numbers, then delete the record. A
 * workload that still lacks Ready pods has a "shortfall". The user can "waive" recovery (see overrides.ts), so that a
 * shortfall causes a warning instead of a failure.
 *
 * `operation.handover` is set only when a node is removed. Its `kind` states what takes over the node's workloads:
 * - "replacement": new nodes that have already joined.
 * - "delete-first": a new node (the "successor") that joins after the removal. That join waits for the workloads.
 * - "shrink": the remaining nodes, in a scale-down.
 * - "destroy": nothing, because all nodes are removed.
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
import { stageValue, loggedStage, nothingToDo, stage } from "../stage";
import { deleteDrainRecord, readDrainRecords, writeDrainRecord } from "./drain-records";
import { isRecoveryWaived, recoveryAdvice } from "./overrides";
import { WorkloadReader } from "./reader";
import { inServiceNodeNames } from "../../decide/workloads/successors";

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
        const currentWorkloads = await new WorkloadReader(kube.workloads).observeWorkloadsOf(
            pods.filter(shouldAwaitReplacement),
        );
        const snapshot = {
            nodeName,
            writtenAt: kube.now(),
            workloads: currentWorkloads.map(({ pods: _, replicas: __, ...recordedFields }) => recordedFields),
        };
        // Keep higher counts from recent records. If a failed drain left 2 of 3 pods Ready, its retry must wait for 3.
        const isCordoned = findNodeByName(operation.clusterFacts.nodes, nodeName)?.unschedulable;
        const workloads = workloadsToRecord(snapshot, drainRecords, isCordoned);
        if (workloads.length === 0) {
            if (drainRecords.some((record) => record.nodeName === nodeName)) await deleteDrainRecord(kube, snapshot);
            return stageValue(undefined, nothingToDo("none runs here"));
        }
        const drainRecord: DrainRecord = {
            ...snapshot,
            workloads,
            // The PersistentVolumeClaims whose volumes are lost with this node.
            lostClaims: progress.lostClaims ?? [],
            // For "delete-first", name the successor's Pulumi resource (`owner`), so that its join finds this record.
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
 * The first wait of a removal: the Node is drained but still exists, so the removal can be undone.
 *
 * Some shortfalls may last until the Node is deleted, for example if a topology spread constraint still counts the
 * cordoned Node. Those shortfalls are "deferred" to `awaitWorkloadsAfterRemoval`. Returns true if there are any.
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
            const mustRecover = handover.kind === "replacement" && !isRecoveryWaived(operation);
            await waitForWorkloads(operation, nodeRecord, ruleForFinalWait(mustRecover));
        }
        await deleteDrainRecord(cluster.kube, nodeRecord);
    }
    // Records of other Nodes may be left over from a replacement that the user has reverted.
    if (drainRecords.some((record) => record !== nodeRecord) && handover.kind !== "delete-first")
        await awaitWorkloadsAfterRevert(operation);
}

/**
 * Handles the drain records that an abandoned removal leaves behind. For example, w2 is to replace w1, but the pods
 * drained from w1 fail on w2. The user reverts the program, so w1 stays and w2 is removed. This function then waits for
 * the workloads in w1's record, and deletes the record.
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
    // The program's Nodes that are schedulable and have no unfinished change. The list is empty while any Node still
    // awaits removal, because an evicted pod may be stuck on that Node (w2 in the example).
    const retainedNodeNames = inServiceNodeNames(
        { ...clusterFacts, nodes: await kube.nodes() },
        inputs.owner,
        departures(),
    );
    for (const drainRecord of drainRecords.filter(({ nodeName }) => retainedNodeNames.includes(nodeName))) {
        // `false`: recovery is not required, so a shortfall only causes a warning.
        await waitForWorkloads(operation, drainRecord, ruleForFinalWait(false));
        await deleteDrainRecord(kube, drainRecord);
    }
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
        // If an administrator keeps the Node cordoned, pods that need it stay Pending. The rule tolerates that.
        const isCordoned = (await kube.node(nodeName))?.unschedulable === true;
        const mustRecover = isRequired && !isRecoveryWaived(operation) && drainRecord.isWaived !== true;
        const rule = ruleForFinalWait(mustRecover, isCordoned);
        if (inputs.drain.enabled) await waitForWorkloads(operation, drainRecord, rule);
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

/**
 * Polls the workloads in the drain record. Depending on a shortfall's cause, `rule` defers it, fails at the timeout, or
 * continues with a warning. Returns the deferred shortfalls. A workload that has recovered once is not read again.
 */
const waitForWorkloads = loggedStage(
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
        // Some causes are awaited only for a grace period, which restarts whenever the causes change.
        let lastChange = { causes: "", since: 0 };
        const poll = async (): Promise<PollResult<readonly Shortfall[]>> => {
            const observedWorkloads = await reader.observe(pendingWorkloads);
            const shortfalls = observedWorkloads
                .map((workload) => findShortfall(applyMinReadyTime(workload, cluster.kube.now()), drainContext))
                .filter((shortfall) => shortfall !== undefined);
            const unrecoveredNames = shortfalls.map(({ workload }) => workload);
            pendingWorkloads = pendingWorkloads.filter((workload) => unrecoveredNames.includes(workloadName(workload)));
            const causes = shortfalls.map(({ cause }) => cause).join();
            if (causes !== lastChange.causes) lastChange = { causes, since: performance.now() };
            const waitState = { unchangedForMs: performance.now() - lastChange.since, isExpired: deadline.expired };
            if (mayProceed(shortfalls, rule, waitState)) return { done: shortfalls };
            return { pendingReason: shortList(describeShortfalls(shortfalls), undefined, "; ") };
        };
        const shortfalls = await waitFor({
            stage: WAIT_STAGE,
            host: nodeName,
            deadline,
            poll,
            interval: 1000,
            maxInterval: 5000,
            topic: "workloads",
            advice: recoveryAdvice(operation),
            // Ctrl-C may abort the first wait of a removal, because the removal can still be undone. Only that wait has
            // deferred causes.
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
