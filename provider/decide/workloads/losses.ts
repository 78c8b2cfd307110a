/**
 * What erasing a node now would cost (safety.md 38). Everything on the node is a loss until it is proven safe.
 * protection.ts decides which losses stop the removal. `pulumi up`, the live preview and `inspect` all ask here.
 */
import { shortList } from "../../basics/text";
import { POD_CHECK_PREFIX } from "../../model/health";
import type { DrainInputs } from "../../model/inputs";
import { PROBE_POD_NAME } from "../../model/system-pods";
import {
    type ObservedWorkload,
    qualifiedName,
    type WorkloadOwner,
    workloadName,
    type WorkloadPod,
} from "../../model/workloads";
import { describeFault, podHealth, type SystemPodFacts } from "../state/system-pods";
import type { Loss, Policy } from "./protection";
import { byOrdinal, describePod, type DrainContext, findShortfall, readyPods } from "./recovery";
import type { PeerStatus } from "./replicas";
import type { StrandedVolume } from "./volumes";

/** Each part is optional, because it can be known only at some points of a removal. */
export interface Evidence {
    readonly nodeName: string;
    readonly drain: Pick<DrainInputs, "deleteLocalData" | "recreateClaims">;
    readonly volumes?: readonly VolumeEvidence[];
    /** Before the drain: the pods that it will evict. */
    readonly evictablePods?: readonly WorkloadPod[];
    /** Before the drain: the workloads of those pods. */
    readonly workloads?: readonly ObservedWorkload[];
    /** In a removal: the Nodes that stay in the cluster. */
    readonly remainingNames?: readonly string[];
    /** The workloads whose owner has not replaced a pod that an earlier drain evicted, with their earlier counts. */
    readonly unrecovered?: readonly ObservedWorkload[];
    /** After the drain: the pods that it should have evicted, and that have not ended. */
    readonly remainingPods?: readonly (WorkloadPod & { readonly hasLocalVolume: boolean })[];
    /** After the drain: the workloads that it evicted, with their baselines. */
    readonly evicted?: { readonly workloads: readonly ObservedWorkload[]; readonly context: DrainContext } | undefined;
    /** The system pods of this Node, and of the Nodes that would take over. */
    readonly systemPods?: { readonly here: SystemPodFacts; readonly elsewhere: readonly SystemPodFacts[] } | undefined;
}

export interface VolumeEvidence extends StrandedVolume {
    readonly claimUid: string;
    /** Identifies the replica. "" if no pod is known to use the claim. */
    readonly podName: string;
    readonly workload: ObservedWorkload | undefined;
    readonly peers: PeerStatus;
}

export interface VolumeLoss extends Loss {
    readonly volume: VolumeEvidence;
}

export function isVolumeLoss(loss: Loss): loss is VolumeLoss {
    return "volume" in loss;
}

export function losses(evidence: Evidence): Loss[] {
    const { nodeName, volumes = [], evictablePods = [], workloads = [], unrecovered = [] } = evidence;
    const { remainingPods = [], evicted, systemPods } = evidence;
    return [
        ...volumes.map((volume) => volumeLoss(volume, evidence)),
        ...evictablePods.filter(isBare).map(bareLoss),
        ...workloads.flatMap((workload) => orderedSetLoss(workload, nodeName) ?? []),
        ...workloads.flatMap((workload) => lastReplicaLoss(workload, nodeName, evidence.remainingNames ?? []) ?? []),
        ...unrecovered.flatMap((workload) => nextPodLoss(workload, nodeName) ?? []),
        ...remainingPods.map(remainingPodLoss),
        ...(evicted?.workloads.flatMap((workload) => findShortfall(workload, evicted.context) ?? []) ?? []),
        ...(systemPods ? daemonSetLosses(systemPods.here, systemPods.elsewhere) : []),
    ];
}

/** False if time, or a node that joins before the removal, may remove the loss. A dry run sees neither. */
export function isCertain({ kind }: Policy, loss: Loss): boolean {
    const mayAttachToNewNode = isVolumeLoss(loss) && !loss.volume.isLocal && kind === "replacement";
    return loss.isTransient !== true && !mayAttachToNewNode;
}

function volumeLoss(volume: VolumeEvidence, { nodeName, drain }: Evidence): VolumeLoss {
    const { pod, isLocal, peers, nodeSelectorTerms } = volume;
    const what = describeVolume(volume, nodeName);
    if (pod === undefined && (!isLocal || nodeSelectorTerms.length === 0))
        return { kind: "unused-volume", what, volume };
    if (!isLocal || drain.deleteLocalData !== true) return { kind: "volume", what, volume };
    if (peers === "ready") return { kind: "replicated-volume", what, volume };
    const unreplicated = { what: `${what}, and its peers are missing or not Ready`, volume };
    return drain.recreateClaims
        ? { ...unreplicated, kind: "no-copy", isTransient: peers === "degraded" }
        : { ...unreplicated, kind: "volume" };
}

export function describeVolume(
    volume: StrandedVolume & { readonly workload?: WorkloadOwner | undefined },
    nodeName: string,
): string {
    const { name, claim, pod, workload, isLocal, nodeSelectorTerms } = volume;
    const users = [`claim ${claim}`, pod && `pod ${qualifiedName(pod)}`, workload && workloadName(workload)];
    const subject = `volume ${name} (${users.filter(Boolean).join(", ")})`;
    if (!isLocal) return `${subject} has a node affinity that no remaining Node matches`;
    const isLocated = pod !== undefined || nodeSelectorTerms.length > 0;
    return `${subject} ${isLocated ? "exists" : "has no node affinity, and may exist"} only on Node ${nodeName}`;
}

/** Schedulers such as Airflow and GitLab Runner create bare pods that finish, with `restartPolicy: Never`. */
function isBare({ owner, state, restartPolicy, hasReadinessCheck, name }: WorkloadPod): boolean {
    const serves = state === "ready" && (restartPolicy !== "Never" || hasReadinessCheck);
    return owner === undefined && serves && !name.startsWith(PROBE_POD_NAME);
}

function bareLoss(pod: WorkloadPod): Loss {
    return { kind: "bare-pod", what: `pod ${qualifiedName(pod)} has no owner that would recreate it` };
}

/** For example, db-1 is Ready on this Node. If db-0 is not Ready, Kubernetes would not recreate db-1. */
function orderedSetLoss(workload: ObservedWorkload, nodeName: string): Loss | undefined {
    if (workload.isOrdered !== true) return undefined;
    const pods = workload.pods.toSorted(byOrdinal);
    const firstUnready = pods.findIndex(({ state }) => state !== "ready");
    const blocker = pods[firstUnready];
    const evicted = readyPods({ pods: pods.slice(firstUnready) }).find((pod) => pod.nodeName === nodeName);
    if (blocker === undefined || evicted === undefined) return undefined;
    const problem = blocker.problem === undefined ? "" : ` (${blocker.problem})`;
    return {
        kind: "cannot-return",
        what: `${workloadName(workload)} would not recreate ${evicted.name} while ${blocker.name} is not Ready${problem}`,
        isTransient: !blocker.isFailing,
    };
}

function lastReplicaLoss(
    workload: ObservedWorkload,
    nodeName: string,
    remainingNames: readonly string[],
): Loss | undefined {
    const ready = readyPods(workload);
    if (ready.some((pod) => pod.nodeName !== nodeName)) return undefined;
    // The pods of a stuck rollout belong to another ReplicaSet, and say nothing about these.
    const siblings = workload.pods.filter(({ owner }) => ready.some((pod) => pod.owner?.name === owner?.name));
    // A volume or an anti-affinity by zone can keep one pod Pending, although the next would find a Node.
    const witness = siblings.find((pod) =>
        pod.state === "unschedulable"
            ? pod.claims.length === 0 &&
              pod.antiAffinityKeys.every((key) => key === "kubernetes.io/hostname") &&
              remainingNames.length > 0
            : pod.state === "starting" && pod.isFailing && remainingNames.includes(pod.nodeName ?? ""),
    );
    if (witness === undefined) return undefined;
    const what = `${workloadName(workload)} has its last Ready pod here, and ${describePod(witness)}`;
    return { kind: "last-replica", what, isTransient: !witness.isFailing };
}

function nextPodLoss(workload: ObservedWorkload, nodeName: string): Loss | undefined {
    const shortfall = findShortfall(workload, { nodeName, lostClaims: [], nodes: [] });
    const pod = readyPods(workload).find((candidate) => candidate.nodeName === nodeName);
    if (shortfall === undefined || pod === undefined) return undefined;
    return {
        kind: "next-pod",
        what: `${shortfall.what} since an earlier drain, and would lose ${pod.name} too`,
        isTransient: shortfall.kind !== "no-pod",
    };
}

function remainingPodLoss(pod: WorkloadPod & { readonly hasLocalVolume: boolean }): Loss {
    return pod.writesHostPath || pod.hasLocalVolume
        ? { kind: "pod-with-data", what: `it holds data of ${qualifiedName(pod)}` }
        : { kind: "pod", what: `it still runs ${qualifiedName(pod)}` };
}

/** The DaemonSets that work here, are meant for at least one of the other Nodes, and work on none of them. */
function daemonSetLosses(here: SystemPodFacts, elsewhere: readonly SystemPodFacts[]): Loss[] {
    return workingDaemonSets(here).flatMap((name) => {
        const meantFor = elsewhere.filter((facts) => isMeantFor(name, facts));
        if (meantFor.length === 0 || meantFor.some((facts) => workingDaemonSets(facts).includes(name))) return [];
        const faults = meantFor.flatMap(({ pods }) => pods.find(({ component }) => component === name)?.fault ?? []);
        const nodeNames = shortList(meantFor.map(({ node }) => node.name));
        const cause = faults[0] ? ` (${describeFault(faults[0])})` : "";
        const what = `DaemonSet ${name} works here, but not on ${nodeNames}, which would take over${cause}`;
        return [{ kind: "daemon-set", what, isTransient: faults.length < meantFor.length }];
    });
}

export function workingDaemonSets(facts: SystemPodFacts): string[] {
    const health = podHealth(facts);
    return facts.daemonSets.map(({ name }) => name).filter((name) => health[POD_CHECK_PREFIX + name]?.status === "ok");
}

export function isMeantFor(daemonSet: string, facts: SystemPodFacts): boolean {
    return POD_CHECK_PREFIX + daemonSet in podHealth(facts);
}
