/** Reads what is on a Node, for `losses`. Nothing here writes, so that a dry run can use it. */
import type { Kube } from "../../adapters/kube";
import { Deadline } from "../../basics/deadline";
import { hasJustBecomeUnready } from "../../decide/health/glitches";
import { parseTaint } from "../../decide/host/taints";
import type { SystemPodFacts } from "../../decide/health/system-pods";
import {
    isExpired,
    shouldAwaitReplacement,
    belongsToNode,
    hasResumed,
    withLeavingPods,
} from "../../decide/workloads/baseline";
import { type Evidence, isMeantFor, workingDaemonSets } from "../../decide/workloads/losses";
import { type DrainContext, findShortfall } from "../../decide/workloads/recovery";
import { isStillAwaited, staysOnNode, treatmentOf, type RuleSettings } from "../../decide/workloads/rules";
import { claimsOf, isLocalTo } from "../../decide/workloads/volumes";
import type { NodeObject } from "../../model/cluster";
import type { DrainInputs } from "../../model/inputs";
import { findNodeByName } from "../../model/membership/node-lookup";
import { tolerates } from "../../model/checks/system-pods";
import {
    type DrainRecord,
    type ObservedWorkload,
    type PersistentVolume,
    type WorkloadPod,
    hasFinished,
    parseQualifiedName,
    qualifiedName,
} from "../../model/drains/workloads";
import { readSystemFacts } from "../health/measure";
import { sampleUntilLasting } from "../lasting";
import { podsToEvict, type PodFilter } from "../node/drain-round";
import type { Operation } from "../operation";
import { readDrainRecords } from "./drain-records";
import { remainingOf, takersAmong, takersOf } from "./leaving-nodes";
import { readPreJoinRecord } from "./pre-join";
import { WorkloadReader } from "./reader";
import { withClaimsOf } from "./volume-evidence";
import { discountCrashLoops } from "../../decide/workloads/pod-outlook";

/** The pods that a drain would evict now. */
export async function listEvictablePods(kube: Kube, nodeName: string, settings: RuleSettings): Promise<WorkloadPod[]> {
    return podsToEvict(await kube.workloads.podsOn(nodeName), settings);
}

/** A pod that is not Ready counts for less in the checks, so one that was Ready a moment ago gets time to recover. */
export function awaitSteadyPods(
    { cluster: { kube }, inputs, nodeName }: Operation,
    stage: string,
): Promise<readonly WorkloadPod[]> {
    return sampleUntilLasting(
        { stage, deadline: Deadline.afterSeconds(inputs.timeouts.api / 2), isReversible: true },
        () => kube.workloads.podsOn(nodeName),
        (pods) => {
            const pod = pods.find((one) => hasJustBecomeUnready(one, kube.now()));
            return pod && `${qualifiedName(pod)} has only just become unready`;
        },
    );
}

/** The workloads that must recover if these pods are evicted. */
export async function readAwaitedWorkloads(
    kube: Kube,
    pods: readonly WorkloadPod[],
    settings: DrainInputs,
    { isRemoval }: { readonly isRemoval: boolean },
): Promise<ObservedWorkload[]> {
    const mayNeedBudgets = pods.some(
        ({ restartPolicy, ownerKind }) => restartPolicy !== "Always" && ownerKind !== "Job",
    );
    const budgets = mayNeedBudgets ? await kube.disruptionBudgets() : [];
    const released = pods.filter(
        (pod) => treatmentOf(settings, pod).pods !== "evict" || (isRemoval && belongsToNode(pod)),
    );
    const awaited = pods.filter((pod) => !released.includes(pod) && shouldAwaitReplacement(pod, budgets));
    const workloads = await new WorkloadReader(kube.workloads).observeWorkloadsOf(awaited);
    return workloads.map((workload) => withLeavingPods(discountCrashLoops(workload, kube.now()), awaited, released));
}

/** The workloads of a record with `isUnrecovered` whose owner has still not replaced the evicted pod. */
export async function readUnrecovered(kube: Kube, record: DrainRecord): Promise<ObservedWorkload[]> {
    if (!record.isUnrecovered || isExpired(record, kube.now())) return [];
    const workloads = await new WorkloadReader(kube.workloads).observe(record.workloads);
    return workloads.filter(
        (workload) => findShortfall(workload, { ...record, nodes: [] }) !== undefined && !hasResumed(workload, record),
    );
}

/** The deleted claims that only these pods keep in existence. */
export async function readDeletedClaims(
    kube: Kube,
    pods: readonly WorkloadPod[],
): Promise<NonNullable<Evidence["deletedClaims"]>> {
    const deleted: { claim: string; pod: WorkloadPod }[] = [];
    for (const pod of pods.filter(({ state }) => state !== "ended"))
        for (const claim of claimsOf(pod)) {
            const object = await kube.storage.claim(parseQualifiedName(claim));
            if (object?.isDisposable === true && !object.isOwnedByPod) deleted.push({ claim, pod });
        }
    return deleted;
}

/** The pods that the settings leave running until the node stops. */
function selectStayingPods(pods: readonly WorkloadPod[], settings: DrainInputs): WorkloadPod[] {
    const taint = settings.evictTaint === undefined ? undefined : parseTaint(settings.evictTaint);
    // The taint ignores disruption budgets, so it does not make a pod's data safe.
    const isRemovedByTaint = (pod: WorkloadPod): boolean =>
        taint?.effect === "NoExecute" && !tolerates(pod.tolerations, taint) && !pod.writesHostPath;
    return pods.filter((pod) => pod.state !== "ended" && staysOnNode(settings, pod) && !isRemovedByTaint(pod));
}

/** What is certain about the evictions before the drain. An update needs only the workloads that are StatefulSets. */
export async function readEvictionEvidence(
    kube: Kube,
    nodeName: string,
    settings: DrainInputs,
    { isRemoval }: { readonly isRemoval: boolean },
): Promise<Pick<Evidence, "now" | "evictablePods" | "workloads" | "unrecovered" | "stayingPods" | "deletedClaims">> {
    const [pods, records] = await Promise.all([listEvictablePods(kube, nodeName, {}), readDrainRecords(kube)]);
    const evictablePods = podsToEvict(pods, settings);
    // If an earlier attempt has begun this drain, the pods that it evicted may be waiting for this Node.
    const isResumed =
        records.some((record) => record.nodeName === nodeName) && (await kube.node(nodeName))?.unschedulable;
    const checkedPods = isResumed === true ? [] : evictablePods;
    const unrecovered = (await Promise.all(records.map((record) => readUnrecovered(kube, record)))).flat();
    const workloads = await readAwaitedWorkloads(kube, checkedPods, settings, { isRemoval });
    return {
        now: kube.now(),
        evictablePods,
        stayingPods: isRemoval ? selectStayingPods(pods, settings) : [],
        deletedClaims: await readDeletedClaims(kube, isRemoval ? pods : evictablePods),
        workloads,
        unrecovered: unrecovered.filter((workload) => isStillAwaited(settings, workload)),
    };
}

export async function readRemainingPods(
    operation: Operation,
    selects: PodFilter = () => true,
): Promise<NonNullable<Evidence["remainingPods"]>> {
    const { cluster, clusterFacts, inputs, nodeName } = operation;
    const pods = (await listEvictablePods(cluster.kube, nodeName, inputs.drain)).filter(
        (pod) => !hasFinished(pod) && selects(pod),
    );
    const allVolumes = pods.some(({ claims }) => claims.length > 0) ? await cluster.kube.storage.volumes() : [];
    const volumes = await withClaimsOf(cluster.kube, pods, allVolumes);
    const node = findNodeByName(clusterFacts.nodes, nodeName);
    const others = clusterFacts.nodes.filter((other) => other !== node);
    const isLocal = (volume: PersistentVolume): boolean => node === undefined || isLocalTo(node, volume, others);
    return pods.map((pod) => ({
        ...pod,
        hasLocalVolume: volumes.some((volume) => claimsOf(pod).includes(volume.claim ?? "") && isLocal(volume)),
    }));
}

/** Reads the Nodes that would take over until each DaemonSet that works here has been seen to work on one of them. */
export async function readSystemPods(operation: Operation, node: NodeObject): Promise<Evidence["systemPods"]> {
    const { cluster } = operation;
    const here = await readSystemFacts(cluster, node);
    let unproven = workingDaemonSets(here);
    const elsewhere: SystemPodFacts[] = [];
    for (const other of unproven.length === 0 ? [] : takersOf(operation, await cluster.kube.nodes())) {
        const facts = { ...here, node: other, pods: [] };
        if (!unproven.some((name) => isMeantFor(name, facts))) continue;
        const withPods = { ...facts, pods: await cluster.kube.system.podsOn(other.name) };
        const working = workingDaemonSets(withPods);
        unproven = unproven.filter((name) => !working.includes(name));
        elsewhere.push(withPods);
    }
    return { here, elsewhere };
}

/** What `findShortfall` needs besides the workloads. */
export async function readDrainContext(
    operation: Operation,
    record: DrainRecord,
    workloads: readonly ObservedWorkload[],
): Promise<DrainContext> {
    const { cluster, clusterFacts, handover, nodeName } = operation;
    const { nodes } = clusterFacts;
    if (handover === undefined || record.nodeName !== nodeName) return { ...record, nodes };
    const hasUnschedulablePod = workloads.some(({ pods }) => pods.some(({ state }) => state === "unschedulable"));
    if (!hasUnschedulablePod) return { ...record, nodes, isRemoval: true };
    const isReplacement = handover.kind === "replacement";
    const namesOf = (list: readonly NodeObject[]): string[] => list.map(({ name }) => name);
    const remaining = remainingOf(operation, nodes);
    const removal = {
        remainingNames: namesOf(remaining),
        successorNames: isReplacement ? namesOf(takersAmong(operation, remaining)) : [],
        preJoin: isReplacement ? await readPreJoinRecord(cluster.kube) : undefined,
        budgets: await cluster.kube.disruptionBudgets(),
    };
    return { ...record, nodes, isRemoval: true, removal };
}
