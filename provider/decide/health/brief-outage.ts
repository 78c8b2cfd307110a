/**
 * A broken node gets no protection for its workloads (safety.md 38), and few checks after a change. So a node whose k0s
 * runs, or ran a moment ago, gets time to recover before it counts as broken.
 */
import type { ClusterFacts, NodeObject } from "../../model/cluster";
import type { HostFacts } from "../../model/host";
import { heartbeatAge } from "../../model/membership/heartbeats";
import type { KnownNode } from "../../model/outputs";
import { findNodeAndMember, isServing } from "../dead-nodes/dead-nodes";
import { hasHeartbeat, HEARTBEAT_MAX_AGE_MS, type NodeAndMember } from "../dead-nodes/liveness";
import { ownershipMarkerOf } from "../identity/identity";
import { isActiveOrActivating, k0sUnitOf } from "../identity/scenario";
import type { Plan } from "../tasks/facts";
import { isBrieflyNotReady, NOT_READY_GRACE_MS } from "./cluster-health";

interface ObservedNode extends NodeAndMember {
    /** Undefined if the node's own machine cannot be read. */
    readonly host: HostFacts | undefined;
}

/** The fields that make a plan wait for the node. Undefined if the node serves, or is not expected to recover. */
export function awaitBriefOutage(
    observed: ObservedNode,
    cluster: ClusterFacts,
): Pick<Plan, "shouldRecheck" | "recheckSeconds" | "briefOutage"> | undefined {
    const { node, member } = observed;
    if (!mayRecover(observed, cluster)) return undefined;
    if (node !== undefined && hasJustBecomeNotReady(node, observed.host, cluster)) {
        const briefOutage = `Node ${node.name} has only just become NotReady`;
        return { shouldRecheck: true, recheckSeconds: NOT_READY_GRACE_MS / 1000, briefOutage };
    }
    // etcd does not record since when a member has been unhealthy, so the default wait applies.
    if (member === undefined || member.health === "healthy") return undefined;
    return { shouldRecheck: true, briefOutage: `controller ${member.name} is unhealthy, but may recover` };
}

/** For a check that precedes the plan, and so cannot wait: a Node that is briefly NotReady still counts. */
export function mayBeServing(identity: KnownNode, cluster: ClusterFacts): boolean {
    const { node } = findNodeAndMember(identity, cluster);
    // An unhealthy member does not count, because its outage may be old.
    return (
        isServing(identity, cluster) ||
        awaitBriefOutage({ host: undefined, node, member: undefined }, cluster) !== undefined
    );
}

/** True if an interrupted removal appears to have stopped k0s. The marker is pulumi-mke's state file on the host. */
export function wasK0sStopped(host: HostFacts | undefined): boolean {
    if (host === undefined || host.status.state === "responding") return false;
    const hasUnfinishedOperation = ownershipMarkerOf(host)?.operation !== undefined;
    return hasUnfinishedOperation || k0sUnitOf(host) === undefined;
}

function mayRecover({ host, node, member }: ObservedNode, cluster: ClusterFacts): boolean {
    const hasKubelet = node !== undefined && hasHeartbeat(node, cluster);
    if (host === undefined) return hasKubelet;
    const unit = k0sUnitOf(host);
    if (unit === undefined || wasK0sStopped(host)) return false;
    // The service is inactive for a moment in every restart, so recent signs of life count too.
    const hasControllerLease = member !== undefined && heartbeatAge(member, cluster) <= HEARTBEAT_MAX_AGE_MS;
    return isActiveOrActivating(unit) || hasKubelet || hasControllerLease || node?.ready === true;
}

/** The kubelet dates the condition, unless it has gone silent. So the host's clock counts if it is behind. */
function hasJustBecomeNotReady(node: NodeObject, host: HostFacts | undefined, { now }: ClusterFacts): boolean {
    return !node.ready && isBrieflyNotReady(node, host === undefined ? now : Math.min(now, host.clock * 1000));
}
