/**
 * A broken node keeps only the protection of its volumes (safety.md 38), and gets few checks after a change. So a node whose k0s
 * runs, or ran a moment ago, gets time to recover before it counts as broken.
 */
import { shortList } from "../../basics/text";
import type { ClusterFacts } from "../../model/cluster";
import type { HostFacts } from "../../model/host";
import { lastHeartbeatOf } from "../../model/membership/heartbeats";
import {
    hasHeartbeat,
    type NodeAndMember,
    isRecentHeartbeat,
    isBrieflyNotReady,
    NOT_READY_GRACE_MS,
    isRecovering,
} from "../dead-nodes/liveness";
import { ownershipMarkerOf } from "../identity/identity";
import { isActiveOrActivating, isHealthy, k0sUnitOf } from "../identity/scenario";
import type { Plan } from "../tasks/facts";
import { GLITCH_MS } from "./glitches";

/** More than the default of `--node-monitor-grace-period`, after which the Node of a stopped kubelet is NotReady. */
const NODE_MONITOR_SECONDS = 70;

interface ObservedNode extends Pick<NodeAndMember, "node">, Partial<Pick<NodeAndMember, "member">> {
    /** Undefined if the node's own machine cannot be read. */
    readonly host: HostFacts | undefined;
}

type Wait = Pick<Plan, "shouldRecheck" | "recheckSeconds" | "briefOutage">;

/** The fields that make a plan wait for the node. Undefined if the node serves, or is not expected to recover. */
export function awaitBriefOutage(observed: ObservedNode, cluster: ClusterFacts): Wait | undefined {
    const { member } = observed;
    const nodeWait = awaitReadyNode(observed, cluster);
    if (nodeWait !== undefined || !mayRecover(observed, cluster)) return nodeWait;
    // etcd does not record since when a member has been unhealthy, so the default wait applies.
    if (member === undefined || member.health === "healthy") return undefined;
    return { shouldRecheck: true, briefOutage: `controller ${member.name} is unhealthy, but may recover` };
}

/** The fields that make a plan wait for a Node that has only just become NotReady, and is expected to recover. */
export function awaitReadyNode(observed: ObservedNode, cluster: ClusterFacts): Wait | undefined {
    const { node } = observed;
    if (node === undefined || !isBrieflyNotReady(node, cluster) || !mayRecover(observed, cluster)) return undefined;
    const briefOutage = `Node ${node.name} has only just become NotReady`;
    return { shouldRecheck: true, recheckSeconds: NOT_READY_GRACE_MS / 1000, briefOutage };
}

/** The fields that make a plan wait until k0s on a Ready Node responds again, or Kubernetes has noticed its absence. */
export function awaitResponsiveK0s({ host, node }: ObservedNode): Wait | undefined {
    if (host === undefined || node?.ready !== true || isHealthy(host) || wasK0sStopped(host)) return undefined;
    const briefOutage = `k0s does not respond, but Node ${node.name} is Ready`;
    return { shouldRecheck: true, recheckSeconds: NODE_MONITOR_SECONDS, briefOutage };
}

/** The fields that make a controller's removal wait before it trusts a Node's annotation, which may be outdated. */
export function awaitUnreadWorkers({ unreadWorkers = [] }: ClusterFacts): Wait | undefined {
    if (unreadWorkers.length === 0) return undefined;
    const briefOutage = `the API address on ${shortList(unreadWorkers)} cannot be read, and is otherwise taken from the Node annotation`;
    return { shouldRecheck: true, recheckSeconds: GLITCH_MS / 1000, briefOutage };
}

/** True if k0s is not installed, or an interrupted operation has disabled it. The marker records that operation. */
export function wasK0sStopped(host: HostFacts | undefined): boolean {
    if (host === undefined || host.status.state === "responding") return false;
    const unit = k0sUnitOf(host);
    return unit === undefined || (!unit.enabled && ownershipMarkerOf(host)?.operation !== undefined);
}

/** An interrupted join or update may have left k0s unable to run. An interrupted drain has not touched it. */
function wasLeftDown(host: HostFacts): boolean {
    const { kind = "remove" } = ownershipMarkerOf(host)?.operation ?? {};
    return kind !== "remove" && host.status.state !== "responding";
}

function mayRecover({ host, node, member }: ObservedNode, cluster: ClusterFacts): boolean {
    const hasKubelet = node !== undefined && (hasHeartbeat(node, cluster) || isRecovering(node, cluster));
    if (host === undefined) return hasKubelet;
    const unit = k0sUnitOf(host);
    if (unit === undefined || wasK0sStopped(host) || wasLeftDown(host)) return false;
    // The service is inactive for a moment in every restart, so recent signs of life count too.
    const hasControllerLease = member !== undefined && isRecentHeartbeat(lastHeartbeatOf(member, cluster), cluster.now);
    return isActiveOrActivating(unit) || hasKubelet || hasControllerLease || node?.ready === true;
}
