import type { ClusterFacts, Member, NodeObject } from "../../model/cluster";
import { DEAD_AFTER_MS } from "../../model/membership/heartbeats";

/** A kubelet renews its Lease every 10 s. After two missed renewals it is no longer known to be alive. */
const HEARTBEAT_MAX_AGE_MS = 20_000;
const HEARTBEAT_INTERVAL_MS = 10_000;

/**
 * How long a Node may be NotReady before it counts as unhealthy (safety.md 22). Every new Node flaps once, for 5–8 s
 * (observed.md 1).
 */
export const NOT_READY_GRACE_MS = 60_000;

/** Seconds to keep rechecking an unreachable node that seems alive, before its removal is refused (safety.md 4). */
export const LIVENESS_RECHECK_SECONDS = 60;

/**
 * The liveness of an unreachable node. `alive`: its kubelet renewed its Lease within 20 s, or its etcd member is proven
 * healthy. `undecided`: neither holds, but its Node's status is still the kubelet's, or its last heartbeat is too recent
 * for it to count as dead.
 */
export interface NodeLiveness {
    readonly livenessState: "alive" | "undecided" | "dead";
    /** The reason, as one clause without timestamps or durations, e.g. `the kubelet of Node c3 renews its Lease`. */
    readonly why: string;
}

/** A node's objects in the cluster, if they exist. */
export interface NodeAndMember {
    readonly node: NodeObject | undefined;
    readonly member: Member | undefined;
}

/**
 * Enough if another machine or host key has appeared at the node's address (safety.md 4). If the host is merely silent,
 * only `statusOf` proves a controller dead.
 */
export function assessLiveness({ node, member }: NodeAndMember, cluster: HeartbeatFacts): NodeLiveness {
    if (node !== undefined && hasHeartbeat(node, cluster)) {
        return { livenessState: "alive", why: `the kubelet of Node ${node.name} renews its Lease` };
    }
    if (member?.health === "healthy")
        return { livenessState: "alive", why: `its etcd member ${member.name} is healthy` };
    if (node !== undefined && (hasKubeletStatus(node) || cluster.now - leaseRenewTime(node, cluster) < DEAD_AFTER_MS)) {
        return {
            livenessState: "undecided",
            why: `the kubelet of Node ${node.name} is not yet confirmed to have stopped`,
        };
    }
    return { livenessState: "dead", why: "it has no running kubelet and no healthy etcd member" };
}

export type HeartbeatFacts = Pick<ClusterFacts, "heartbeats" | "checkedHeartbeats" | "now">;

/** True if the kubelet is alive, without which evicted pods cannot terminate. */
export function hasHeartbeat(node: Pick<NodeObject, "name">, cluster: HeartbeatFacts): boolean {
    return isRecentHeartbeat(leaseRenewTime(node, cluster), cluster.now);
}

/**
 * Both times are in milliseconds since 1970. `now` comes from the API server's clock and `renewTime` from the
 * kubelet's, so `renewTime` may be later than `now`.
 */
export function isRecentHeartbeat(renewTime: number, now: number): boolean {
    return now - renewTime <= HEARTBEAT_MAX_AGE_MS;
}

/**
 * The node controller overwrites the Ready condition once the Lease has stopped changing, whatever time the Lease
 * shows. Until then, an old Lease may only mean that the host's clock is slow.
 */
function hasKubeletStatus({ ready, notReadyReason }: NodeObject): boolean {
    return ready || notReadyReason !== undefined;
}

/** True if the Node became NotReady too recently to count as unhealthy. */
export function isBrieflyNotReady(node: NodeObject, cluster: HeartbeatFacts): boolean {
    if (node.ready || node.readySince === 0) return false;
    // A kubelet dates its condition and its Lease by the same clock, which may be behind the API server's.
    const renewedAt = hasKubeletStatus(node) ? leaseRenewTime(node, cluster) : 0;
    const now = renewedAt === 0 ? cluster.now : Math.min(cluster.now, renewedAt + HEARTBEAT_INTERVAL_MS);
    return now - node.readySince < NOT_READY_GRACE_MS;
}

/** True if the Node is briefly NotReady, and the cluster alone shows that its kubelet still runs. */
export function isRecovering(node: NodeObject, cluster: HeartbeatFacts): boolean {
    return isBrieflyNotReady(node, cluster) && (hasHeartbeat(node, cluster) || hasKubeletStatus(node));
}

/** A Lease that was not read is no evidence that its kubelet has stopped. */
function leaseRenewTime({ name }: Pick<NodeObject, "name">, cluster: HeartbeatFacts): number {
    if (cluster.checkedHeartbeats?.includes(name) === false) return cluster.now;
    return cluster.heartbeats[name] ?? 0;
}
