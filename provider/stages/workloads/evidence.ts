/** Reads what is on a Node, for `losses`. Nothing here writes, so that a dry run can use it. */
import type { Kube } from "../../adapters/kube";
import { omitUndefined } from "../../basics/omit-undefined";
import type { SystemPodFacts } from "../../decide/state/system-pods";
import { isExpired, shouldAwaitReplacement, workloadsToRecord } from "../../decide/workloads/baseline";
import { type Evidence, isMeantFor, type VolumeEvidence, workingDaemonSets } from "../../decide/workloads/losses";
import type { DrainContext } from "../../decide/workloads/recovery";
import { peerStatus } from "../../decide/workloads/replicas";
import { leavingNodeNames, nodesTakingOver } from "../../decide/workloads/successors";
import {
    claimsOf,
    isLocalTo,
    isServedElsewhere,
    type StrandedVolume,
    strandedVolumes,
} from "../../decide/workloads/volumes";
import type { NodeObject } from "../../model/cluster";
import type { DrainInputs } from "../../model/inputs";
import { findNodeByName } from "../../model/node-lookup";
import {
    type DrainRecord,
    type ObservedWorkload,
    parseQualifiedName,
    type PersistentVolume,
    workloadName,
    type WorkloadPod,
} from "../../model/workloads";
import { readSystemFacts } from "../health/measure";
import { podsToEvict } from "../node/drain-round";
import type { Operation } from "../operation";
import { readDrainRecords } from "./drain-records";
import { readPreJoinRecord } from "./pre-join";
import { WorkloadReader } from "./reader";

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

export interface VolumeReport {
    readonly stranded: readonly (StrandedVolume & { readonly claimUid: string })[];
    /** The other leaving Nodes that would lose only volumes of the same applications, so that one error can name all. */
    readonly otherAffectedNodes: readonly string[];
}

/** Finds the volumes that depend on this Node, given that the Nodes in `leavingNames` are being removed too. */
export async function findStrandedVolumes(
    kube: Kube,
    nodeName: string,
    leavingNames: readonly string[] = [],
): Promise<VolumeReport> {
    const pinnedVolumes = (await kube.storage.volumes()).filter(
        ({ hostPath, nodeSelectorTerms }) => hostPath !== undefined || nodeSelectorTerms.length > 0,
    );
    const nodes = pinnedVolumes.length === 0 ? [] : await kube.nodes();
    const node = findNodeByName(nodes, nodeName);
    if (node === undefined) return { stranded: [], otherAffectedNodes: [] };
    const podsHere = servingFirst(await kube.workloads.podsOn(nodeName));
    const volumes = await withClaimsOf(kube, podsHere, pinnedVolumes);
    const remaining = nodes.filter(({ name }) => name !== nodeName && !leavingNames.includes(name));
    const strandedOn = (subject: NodeObject, pods: readonly WorkloadPod[]): StrandedVolume[] =>
        strandedVolumes({
            node: subject,
            pods,
            volumes,
            remaining,
            others: nodes.filter((other) => other !== subject),
        });
    const stranded: VolumeReport["stranded"][number][] = [];
    const podsByNamespace = new Map<string, readonly WorkloadPod[]>();
    for (const volume of strandedOn(node, podsHere)) {
        const { namespace } = parseQualifiedName(volume.claim);
        const claim = await kube.storage.claim(parseQualifiedName(volume.claim));
        if (claim?.volumeName !== volume.name || claim.isDisposable) continue;
        // An interrupted drain may have evicted the volume's pod, or the pod may run on another Node.
        if (volume.pod === undefined && !podsByNamespace.has(namespace))
            podsByNamespace.set(namespace, servingFirst(await kube.workloads.podsInNamespace(namespace, [])));
        const pod = volume.pod ?? podsByNamespace.get(namespace)?.find((user) => claimsOf(user).includes(volume.claim));
        if (!isServedElsewhere(volume, pod, nodeName)) stranded.push({ ...volume, pod, claimUid: claim.uid });
    }
    const claimSets = stranded.map(({ claim }) => withoutOrdinal(claim));
    const isAffected = (other: NodeObject): boolean => {
        const lostThere = other === node || remaining.includes(other) ? [] : strandedOn(other, []);
        return lostThere.length > 0 && lostThere.every(({ claim }) => claimSets.includes(withoutOrdinal(claim)));
    };
    return {
        stranded,
        otherAffectedNodes: stranded.length === 0 ? [] : nodes.filter(isAffected).map(({ name }) => name),
    };
}

function withoutOrdinal(claim: string): string {
    return claim.replace(/-\d+$/, "");
}

/** Links the volumes to the pods' claims, even if a volume's own status does not show the binding. */
async function withClaimsOf(
    kube: Kube,
    pods: readonly WorkloadPod[],
    volumes: readonly PersistentVolume[],
): Promise<PersistentVolume[]> {
    const unlinkedClaims = volumes.every(({ claim }) => claim !== undefined)
        ? []
        : pods.flatMap(claimsOf).filter((claim) => !volumes.some((volume) => volume.claim === claim));
    const claimsByVolume = new Map<string | undefined, string>();
    for (const claim of unlinkedClaims)
        claimsByVolume.set((await kube.storage.claim(parseQualifiedName(claim)))?.volumeName, claim);
    return volumes.map((volume) => ({ ...omitUndefined({ claim: claimsByVolume.get(volume.name) }), ...volume }));
}

/** A Job, such as a backup, may use the same claim as the replica. */
function servingFirst(pods: readonly WorkloadPod[]): WorkloadPod[] {
    return pods.toSorted((a, b) => Number(b.restartPolicy === "Always") - Number(a.restartPolicy === "Always"));
}

/** Adds to each volume its workload, and the state of the replicas that could restore it. */
export async function readPeers(
    { cluster: { kube }, inputs, nodeName, drainMemory }: Operation,
    stranded: VolumeReport["stranded"],
): Promise<VolumeEvidence[]> {
    if (stranded.length === 0) return [];
    const reader = new WorkloadReader(kube.workloads);
    const earlier = { records: await readDrainRecords(kube), runBaselines: drainMemory?.baselines };
    const recordedClaims = earlier.records.flatMap(({ claimsToRecreate = [] }) => claimsToRecreate);
    const withWorkload = async (volume: VolumeReport["stranded"][number]): Promise<Omit<VolumeEvidence, "peers">> => {
        // Between an eviction and the creation of the next pod, only the record links the claim to its workload.
        const recorded = recordedClaims.find(({ uid }) => uid === volume.claimUid);
        const [current] = await (volume.pod
            ? reader.observeWorkloadsOf([volume.pod])
            : reader.observe(recorded ? [recorded.workload] : []));
        const baselines = workloadsToRecord(
            { nodeName, writtenAt: kube.now(), workloads: current ? [current] : [] },
            earlier,
        );
        const workload = current && {
            ...current,
            ...baselines.find((entry) => workloadName(entry) === workloadName(current)),
        };
        return { ...volume, workload, podName: volume.pod?.name ?? recorded?.podName ?? "" };
    };
    const volumes = await Promise.all(stranded.map(withWorkload));
    const withPeers = async (volume: Omit<VolumeEvidence, "peers">): Promise<VolumeEvidence> => {
        const { workload } = volume;
        if (workload === undefined || !volume.isLocal) return { ...volume, peers: "none" };
        // With `deleteLocalData: true`, only the same workload counts.
        const excludesSiblings = inputs.drain.deleteLocalData === true && !inputs.drain.recreateClaims;
        const group = excludesSiblings ? [workload] : await reader.withSiblings(workload);
        return {
            ...volume,
            peers: peerStatus(
                group,
                volumes.filter(({ isLocal }) => isLocal),
            ),
        };
    };
    return Promise.all(volumes.map(withPeers));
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
        unproven = unproven.filter((name) => !workingDaemonSets(withPods).includes(name));
        elsewhere.push(withPods);
    }
    return { here, elsewhere };
}

/** The Nodes that would take over this node's pods. */
export function takersOf(operation: Operation, nodes: readonly NodeObject[]): NodeObject[] {
    const { clusterFacts, handover, kind } = operation;
    return nodesTakingOver(kind, handover?.successors ?? [], { ...clusterFacts, nodes: remainingOf(operation, nodes) });
}

export function leavingNamesOf({ clusterFacts, inputs, departures }: Operation): string[] {
    return leavingNodeNames(clusterFacts, inputs.owner, departures());
}

export function remainingOf(operation: Operation, nodes: readonly NodeObject[]): NodeObject[] {
    const leavingNames = new Set([operation.nodeName, ...leavingNamesOf(operation)]);
    return nodes.filter(({ name }) => !leavingNames.has(name));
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
    const isReplacement = handover.kind === "replacement";
    const namesOf = (list: readonly NodeObject[]): string[] => list.map(({ name }) => name);
    const removal = {
        remainingNames: namesOf(remainingOf(operation, nodes)),
        successorNames: isReplacement ? namesOf(takersOf(operation, nodes)) : [],
        preJoin: hasUnschedulablePod && isReplacement ? await readPreJoinRecord(cluster.kube) : undefined,
        budgets: hasUnschedulablePod ? await cluster.kube.disruptionBudgets() : [],
    };
    return { ...record, nodes, removal };
}
