/**
 * Before a drain, saves a drain record in the cluster: the Node's workloads and their Ready counts. Afterwards, waits
 * until the workloads are back at those counts (safety.md 38).
 *
 * `operation.handover` is set only for a delete, and describes which nodes take over the workloads. Its kind is
 * "delete-first" if the replacement node joins only after this one is removed.
 */
import { type Deadline, type PollResult, waitFor } from "../../basics/deadline";
import { counted, shortList } from "../../basics/text";
import { finalRule, mayProceed, type RecoveryRule, ruleAfterDrain } from "../../decide/workloads/outcomes";
import {
    isAwaited,
    type Shortfall,
    shortfallOf,
    withSettledPods,
    workloadsToRecord,
} from "../../decide/workloads/recovery";
import { nodeNamed } from "../../model/named";
import { redactedLine } from "../../model/secrets";
import { type DrainRecord, workloadName, type WorkloadPod } from "../../model/workloads";
import type { Kube } from "../../adapters/kube";
import type { DrainInputs } from "../../model/inputs";
import { podsToEvict } from "../node/drain-round";
import { type Operation, runsWorkloads } from "../operation";
import { answer, milestone, nothingToDo, stage } from "../stage";
import { deleteDrainRecord, readDrainRecords, writeDrainRecord } from "./notes";
import { isWaived, recoveryAdvice } from "./overrides";
import { WorkloadReader } from "./reader";
import { settledNodes } from "../../decide/workloads/successors";

const WAITING = "waiting for workloads";

/** The pods that a drain would evict now. */
export async function evictablePods(kube: Kube, nodeName: string, settings: DrainInputs): Promise<WorkloadPod[]> {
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
    async (operation: Operation, isWanted: boolean) => {
        if (!isWanted) return answer(undefined, nothingToDo("none is awaited"));
        const {
            cluster: { kube },
            nodeName,
            inputs,
            handover,
            progress,
        } = operation;
        const [pods, notes] = await Promise.all([evictablePods(kube, nodeName, inputs.drain), readDrainRecords(kube)]);
        const current = await new WorkloadReader(kube.workloads).count(pods.filter(isAwaited));
        const found = {
            nodeName,
            writtenAt: kube.now(),
            workloads: current.map(({ pods: _, replicas: __, ...noted }) => noted),
        };
        const workloads = workloadsToRecord(
            found,
            notes,
            nodeNamed(operation.clusterFacts.nodes, nodeName)?.unschedulable,
        );
        if (workloads.length === 0) {
            if (notes.some((one) => one.nodeName === nodeName)) await deleteDrainRecord(kube, found);
            return answer(undefined, nothingToDo("none runs here"));
        }
        const note: DrainRecord = {
            ...found,
            workloads,
            lostClaims: progress.lostClaims ?? [],
            // If the node is deleted before its replacement joins, the replacement waits for these workloads.
            ...(handover?.rejoins && { successor: handover.rejoins.owner, isWaived: isWaived(operation) }),
        };
        await writeDrainRecord(kube, note);
        return answer(note, counted(workloads.length, "workload"));
    },
    { retriesApi: true },
);

/**
 * Waits for the workloads after a removal's drain, while the removal can still be undone. Returns true if a workload
 * cannot recover until the Node is deleted.
 */
export async function awaitHandover(operation: Operation, note: DrainRecord | undefined): Promise<boolean> {
    const { handover, cluster } = operation;
    if (note === undefined || handover === undefined || handover.kind === "delete-first") return false;
    const deferred = await waitForWorkloads(operation, note, ruleAfterDrain(handover.kind, isWaived(operation)));
    if (deferred.length === 0) await deleteDrainRecord(cluster.kube, note);
    return deferred.length > 0;
}

/**
 * Waits for the workloads after the Node is deleted. If the node was already broken, deletes its drain record without
 * waiting.
 */
export async function awaitAfterRemoval(operation: Operation): Promise<void> {
    const { handover, clusterFacts, cluster, nodeName } = operation;
    if (handover === undefined || !runsWorkloads(operation)) return;
    const notes = await readDrainRecords(cluster.kube);
    const own = notes.find((one) => one.nodeName === nodeName);
    if (own !== undefined && (handover.kind !== "delete-first" || own.successor === undefined)) {
        const isResumed = nodeNamed(clusterFacts.nodes, nodeName) === undefined;
        if (handover.kind !== "destroy" && (handover.isServing || isResumed))
            await waitForWorkloads(operation, own, finalRule(handover.kind === "replacement" && !isWaived(operation)));
        await deleteDrainRecord(cluster.kube, own);
    }
    if (notes.some((one) => one !== own) && handover.kind !== "delete-first") await awaitReverted(operation);
}

/**
 * If the user reverts a replacement, the original nodes stay and the new nodes are removed. This waits for the
 * workloads that were drained from the original nodes, and deletes their drain records. It does so only when the last
 * new node is removed, because an evicted pod may be stuck on a new node until then.
 */
export async function awaitReverted(operation: Operation): Promise<void> {
    const {
        cluster: { kube },
        clusterFacts,
        inputs,
        departures,
    } = operation;
    const notes = runsWorkloads(operation) ? await readDrainRecords(kube) : [];
    if (notes.length === 0) return;
    const kept = settledNodes({ ...clusterFacts, nodes: await kube.nodes() }, inputs.owner, departures());
    for (const note of notes.filter(({ nodeName }) => kept.includes(nodeName))) {
        await waitForWorkloads(operation, note, finalRule(false));
        await deleteDrainRecord(kube, note);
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
    for (const note of await readDrainRecords(kube)) {
        if (note.nodeName !== nodeName && note.successor !== inputs.owner) continue;
        const isCordoned = (await kube.node(nodeName))?.unschedulable === true;
        const rule = finalRule(isRequired && !isWaived(operation) && note.isWaived !== true, isCordoned);
        if (inputs.drain.enabled) await waitForWorkloads(operation, note, rule);
        await deleteDrainRecord(kube, note);
    }
}

/**
 * At the end of a join, waits for the workloads of the replaced node. If a broken node has rejoined ("rebuilt"),
 * failures only warn, because its workloads may need another node that is down.
 */
export function awaitPredecessor(operation: Operation): Promise<void> {
    return awaitDrainedWorkloads(operation, operation.progress.origin !== "rebuilt");
}

/**
 * Waits for the workloads in the drain record. Returns the unrecovered workloads that `rule` postpones until the Node
 * is deleted. A workload that has recovered once is not read again.
 */
const waitForWorkloads = milestone(
    WAITING,
    ({ drain }) => drain.timeout,
    async (operation: Operation, note: DrainRecord, rule: RecoveryRule, deadline: Deadline) => {
        const { cluster, clusterFacts, inputs, log, nodeName } = operation;
        const reader = new WorkloadReader(cluster.kube.workloads);
        const drained = {
            ...note,
            nodes: clusterFacts.nodes,
            isLeaving: operation.handover !== undefined && note.nodeName === nodeName,
        };
        const isDeferred = ({ cause }: Shortfall): boolean => rule.defers.includes(cause);
        const describe = (shortfalls: readonly Shortfall[]): string[] =>
            shortfalls.filter((one) => !isDeferred(one)).map(({ what }) => redactedLine(what, inputs));
        let awaited = note.workloads;
        let last = { causes: "", since: 0 };
        const poll = async (): Promise<PollResult<readonly Shortfall[]>> => {
            const shortfalls = (await reader.observe(awaited)).flatMap(
                (one) => shortfallOf(withSettledPods(one, cluster.kube.now()), drained) ?? [],
            );
            awaited = awaited.filter((one) => shortfalls.some(({ workload }) => workload === workloadName(one)));
            const causes = shortfalls.map(({ cause }) => cause).join();
            if (causes !== last.causes) last = { causes, since: performance.now() };
            const waited = { unchangedFor: performance.now() - last.since, isExpired: deadline.expired };
            if (mayProceed(shortfalls, rule, waited)) return { done: shortfalls };
            return { seen: shortList(describe(shortfalls), undefined, "; ") };
        };
        const shortfalls = await waitFor({
            ...{ stage: WAITING, host: nodeName, deadline, poll, interval: 1000, maxInterval: 5000 },
            topic: "workloads",
            advice: recoveryAdvice(operation),
            // Only the wait right after a removal's drain postpones workloads, and the removal can still be undone
            // then.
            isReversible: rule.defers.length > 0,
        });
        const warnings = describe(shortfalls);
        for (const what of warnings) log.warn(`after the drain of Node ${note.nodeName}, ${what}`);
        const recovered = note.workloads.length - shortfalls.length;
        return answer(shortfalls.filter(isDeferred), `${recovered} of ${note.workloads.length} recovered`);
    },
);
