/** Reads what is on a Node, for `losses`. Nothing here writes, so that a dry run can use it. */
import type { Kube } from "../../adapters/kube";
import type { SystemPodFacts } from "../../decide/state/system-pods";
import { isExpired, shouldAwaitReplacement } from "../../decide/workloads/baseline";
import { type Evidence, isMeantFor, workingDaemonSets } from "../../decide/workloads/losses";
import type { DrainContext } from "../../decide/workloads/recovery";
import { claimsOf, isLocalTo } from "../../decide/workloads/volumes";
import type { NodeObject } from "../../model/cluster";
import type { DrainInputs } from "../../model/inputs";
import { findNodeByName } from "../../model/node-lookup";
import type { DrainRecord, ObservedWorkload, PersistentVolume, WorkloadPod } from "../../model/workloads";
import { readSystemFacts } from "../health/measure";
import { podsToEvict } from "../node/drain-round";
import type { Operation } from "../operation";
import { readDrainRecords } from "./drain-records";
import { remainingOf, takersAmong, takersOf } from "./leaving-nodes";
import { readPreJoinRecord } from "./pre-join";
import { WorkloadReader } from "./reader";
import { withClaimsOf } from "./volume-evidence";

/** The pods that a drain would evict now. */
export async function listEvictablePods(kube: Kube, nodeName: string, settings: DrainInputs): Promise<WorkloadPod[]> {
    return podsToEvict(await kube.workloads.podsOn(nodeName), settings);
}

/** The workloads that must recover if these pods are evicted. */
export async function readAwaitedWorkloads(kube: Kube, pods: readonly WorkloadPod[]): Promise<ObservedWorkload[]> {
    const mayNeedBudgets = pods.some(
        ({ restartPolicy, ownerKind }) => restartPolicy !== "Always" && ownerKind !== "Job",
    );
    const budgets = mayNeedBudgets ? await kube.disruptionBudgets() : [];
    const awaitedPods = pods.filter((pod) => shouldAwaitReplacement(pod, budgets));
    return new WorkloadReader(kube.workloads).observeWorkloadsOf(awaitedPods);
}

/** What is certain about the evictions before the drain. An update needs only the workloads that are StatefulSets. */
export async function readEvictionEvidence(
    kube: Kube,
    nodeName: string,
    settings: DrainInputs,
    { isRemoval }: { readonly isRemoval: boolean },
): Promise<Pick<Evidence, "evictablePods" | "workloads" | "unrecovered">> {
    const [evictablePods, records] = await Promise.all([
        listEvictablePods(kube, nodeName, settings),
        readDrainRecords(kube),
    ]);
    // If an earlier attempt has begun this drain, the pods that it evicted may be waiting for this Node.
    const isResumed =
        records.some((record) => record.nodeName === nodeName) && (await kube.node(nodeName))?.unschedulable;
    const checkedPods =
        isResumed === true ? [] : evictablePods.filter(({ ownerKind }) => isRemoval || ownerKind === "StatefulSet");
    const unrecovered = records.filter((record) => record.isUnrecovered && !isExpired(record, kube.now()));
    return {
        evictablePods,
        workloads: await readAwaitedWorkloads(kube, checkedPods),
        unrecovered: await new WorkloadReader(kube.workloads).observe(
            unrecovered.flatMap(({ workloads }) => workloads),
        ),
    };
}

export async function readRemainingPods(operation: Operation): Promise<NonNullable<Evidence["remainingPods"]>> {
    const { cluster, clusterFacts, inputs, nodeName } = operation;
    const pods = (await listEvictablePods(cluster.kube, nodeName, inputs.drain)).filter(
        ({ phase }) => phase !== "Succeeded" && phase !== "Failed",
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
