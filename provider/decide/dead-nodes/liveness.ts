import type { ClusterFacts, Member, NodeObject } from "../../model/cluster";
import { DEAD_AFTER_MS } from "../../model/membership/heartbeats";

/** A kubelet renews its Lease every 10 s. After two missed renewals it is no longer known to be alive. */
export const HEARTBEAT_MAX_AGE_MS = 20_000;

/** Seconds to keep rechecking an unreachable node that seems alive, before its removal is refused (safety.md 4). */
export const LIVENESS_RECHECK_SECONDS = 60;

/**
 * The liveness of an unreachable node. `alive`: its kubelet renewed its Lease within 20 s, or its etcd member is proven
 * healthy. `undecided`: neither holds, but its Node is still Ready or its last heartbeat is too recent for it to count
 * as dead.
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
 * only `livenessOf` proves a controller dead.
 */
export function assessLiveness({ node, member }: NodeAndMember, cluster: HeartbeatFacts): NodeLiveness {
    if (node !== undefined && hasHeartbeat(node, cluster)) {
        return { livenessState: "alive", why: `the kubelet of Node ${node.name} renews its Lease` };
    }
    if (member?.health === "healthy")
        return { livenessState: "alive", why: `its etcd member ${member.name} is healthy` };
    if (node !== undefined && (node.ready || cluster.now - leaseRenewTime(node, cluster) < DEAD_AFTER_MS)) {
        return {
            livenessState: "undecided",
            why: `the kubelet of Node ${node.name} is not yet confirmed to have stopped`,
        };
    }
    return { livenessState: "dead", why: "it has no running kubelet and no healthy etcd member" };
}

type HeartbeatFacts = Pick<ClusterFacts, "heartbeats" | "checkedHeartbeats" | "now">;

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

/** A Lease that was not read is no evidence that its kubelet has stopped. */
function leaseRenewTime({ name }: Pick<NodeObject, "name">, cluster: HeartbeatFacts): number {
    if (cluster.checkedHeartbeats?.includes(name) === false) return cluster.now;
    return cluster.heartbeats[name] ?? 0;
}
