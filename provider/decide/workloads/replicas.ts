/** Keeps a workload's last replica, and the last copy of its data, through a drain. */
import {
    isBuiltIn,
    type ObservedWorkload,
    type WorkloadOwner,
    workloadName,
    type WorkloadPod,
} from "../../model/drains/workloads";
import { shouldAwaitReplacement } from "./baseline";
import { byOrdinal, causeOf, type DrainContext, readyPods } from "./recovery";
import { claimsOf } from "./volumes";

/** A replica that has run this long without an error, and is still not Ready, is taken for a leader's standby. */
const STANDBY_AFTER_MS = 90_000;

export interface MoveContext extends DrainContext {
    /** Also wait for replicas that the scheduler cannot place yet. True if the Node is being replaced. */
    readonly waitsForUnschedulable: boolean;
    /** The API server's clock. */
    readonly now: number;
}

/**
 * Prevents an outage when a drain would evict all Ready pods of a workload. For example, after w1 has rebooted, both
 * replicas run on w2, which is drained next. Returns the pod to keep running until another replica is Ready elsewhere.
 * Returns undefined if a Ready pod remains anyway, or if no other replica is expected to become Ready.
 */
export function lastServingPod(
    workload: ObservedWorkload,
    evictingUids: ReadonlySet<string>,
    move: MoveContext,
): WorkloadPod | undefined {
    // Keep the lowest ordinal, because a StatefulSet recreates a pod only while those with lower ordinals are Ready.
    const ready = readyPods(workload).sort(byOrdinal);
    const [podToKeep] = ready;
    if (!ready.every(({ uid }) => evictingUids.has(uid)) || (workload.replicas ?? Infinity) < 2) return undefined;
    const starting = workload.pods.filter(({ state, uid }) => state === "starting" && !evictingUids.has(uid));
    // The other replica was already down before this drain, perhaps on a dead node that this run replaces.
    if (workload.ready < 2) {
        // No replacement pod exists yet, but the workload's controller is expected to create one.
        const willBeRecreated =
            isBuiltIn(workload) && workload.pods.every(({ state }) => state === "ready" || state === "ended");
        const mayBecomeReady = (pod: WorkloadPod): boolean => !pod.isFailing && !isStandby(pod, move);
        return willBeRecreated || starting.some(mayBecomeReady) ? podToKeep : undefined;
    }
    const isBlocked = (pod: WorkloadPod): boolean =>
        pod.state === "unschedulable" && !(move.waitsForUnschedulable && causeOf(pod, move) === "unschedulable");
    // Stop keeping the last Ready pod if waiting cannot help: no replica is starting, and some replica is blocked.
    const isWaitingFutile = ready.length === 1 && starting.length === 0 && workload.pods.some(isBlocked);
    return isWaitingFutile ? undefined : podToKeep;
}

/** True for a pod that started or became unready a moment ago, and whose eviction would be awaited once it is Ready. */
export function isAboutToServe(pod: WorkloadPod, now: number): boolean {
    const { state, isFailing, runningSince = 0, readySince } = pod;
    const isStarting =
        state === "starting" && !isFailing && now - Math.max(runningSince, readySince) < STANDBY_AFTER_MS;
    return isStarting && shouldAwaitReplacement({ ...pod, state: "ready" });
}

/** A pod on a dead Node looks the same, but its replacement will become Ready. */
function isStandby({ nodeName, runningSince, readySince }: WorkloadPod, { nodes, now }: MoveContext): boolean {
    const isOnReadyNode = nodes.some(({ name, ready }) => name === nodeName && ready);
    return isOnReadyNode && now - Math.max(runningSince ?? now, readySince) >= STANDBY_AFTER_MS;
}

/** Replicas that share a ReadWriteOnce volume can only move together. */
export function sharesClaim({ pods }: ObservedWorkload): boolean {
    const claims = pods.flatMap(claimsOf);
    return new Set(claims).size < claims.length;
}

/**
 * The replicas that could restore a lost volume. `ready`: they exist, and all are Ready. `degraded`: some are missing
 * or not Ready. `none`: the workload has no replica elsewhere. `unproven`: they are Ready, but have no readiness check.
 */
export type PeerStatus = "ready" | "degraded" | "none" | "unproven";

/** A claim on the leaving Node, with the replica that uses it. That replica's pod may not exist at the moment. */
export interface LostClaim {
    /** As `namespace/name`. */
    readonly claim: string;
    readonly podName: string;
    readonly workload: WorkloadOwner | undefined;
}

export function belongsTo(group: readonly WorkloadOwner[], { workload }: Pick<LostClaim, "workload">): boolean {
    return workload !== undefined && group.map(workloadName).includes(workloadName(workload));
}

/** The replica whose volume is to be restored. */
export interface Replica extends Pick<LostClaim, "workload"> {
    /** See `WorkloadPod`. If unknown, no sibling counts. */
    readonly containers?: string | undefined;
    /** Commands will check the peers, so they need no readiness check. */
    readonly hasSyncCommands: boolean;
}

/** `family` holds a workload and, if an operator runs each replica as a StatefulSet of its own, its siblings. */
export function peerStatus(
    family: readonly ObservedWorkload[],
    allLostClaims: readonly LostClaim[],
    replica: Replica,
): PeerStatus {
    const isAlike = ({ containers }: WorkloadPod): boolean => containers === replica.containers;
    // A sibling without a pod may be a replica, and then counts as missing.
    const group = family.filter((workload) => belongsTo([workload], replica) || workload.pods.every(isAlike));
    const lostClaims = allLostClaims.filter((lost) => belongsTo(group, lost));
    const pods = group.flatMap((workload) => workload.pods);
    const lostPods = pods.filter((pod) => lostClaims.some(({ claim }) => claimsOf(pod).includes(claim)));
    const lostCount = Math.max(new Set(lostClaims.map(({ podName }) => podName)).size, lostPods.length);
    const wantedPeers = group.reduce((sum, workload) => sum + wantedPods(workload), 0) - lostCount;
    const readyPeers = readyPods({ pods }).filter((pod) => !lostPods.includes(pod));
    if (wantedPeers <= 0) return "none";
    if (readyPeers.length < wantedPeers) return "degraded";
    // A custom resource may also own proxies without claims, or other components with owners of their own.
    const isSameComponent = (peer: WorkloadPod): boolean =>
        (replica.containers === undefined || isAlike(peer)) &&
        lostPods.every((pod) => pod.owner?.name === peer.owner?.name);
    const copies = readyPeers.filter(
        (peer) => peer.claims.length > 0 && (group.every(isBuiltIn) || isSameComponent(peer)),
    );
    if (copies.length === 0) return "none";
    return replica.hasSyncCommands || copies.every(({ hasReadinessCheck }) => hasReadinessCheck) ? "ready" : "unproven";
}

function wantedPods({ replicas, ready, pods }: ObservedWorkload): number {
    return replicas ?? Math.max(ready, pods.filter(({ state }) => state !== "ended").length);
}
