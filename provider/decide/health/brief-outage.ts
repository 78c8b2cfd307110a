/**
 * A broken node gets no protection for its workloads (safety.md 38), and few checks after a change. So a node whose k0s
 * still runs gets time to recover before it counts as broken.
 */
import type { ClusterFacts, Member, NodeObject } from "../../model/cluster";
import type { HostFacts } from "../../model/host";
import { hasHeartbeat } from "../dead-nodes/liveness";
import { isHealthy } from "../identity/scenario";
import type { Plan } from "../tasks/facts";
import { isBrieflyNotReady, NOT_READY_GRACE_MS } from "./cluster-health";

interface ObservedNode {
    /** Undefined if the node's own machine cannot be read. */
    readonly host: HostFacts | undefined;
    readonly node: NodeObject | undefined;
    readonly member?: Member | undefined;
}

/** The fields that make a plan wait for the node. Undefined if the node serves, or is not expected to recover. */
export function awaitBriefOutage(
    { host, node, member }: ObservedNode,
    cluster: ClusterFacts,
): Pick<Plan, "shouldRecheck" | "recheckSeconds" | "briefOutage"> | undefined {
    const isRunning = host === undefined ? node !== undefined && hasHeartbeat(node, cluster) : isHealthy(host);
    if (!isRunning) return undefined;
    if (node !== undefined && !node.ready && isBrieflyNotReady(node, cluster.now)) {
        const briefOutage = `Node ${node.name} has only just become NotReady`;
        return { shouldRecheck: true, recheckSeconds: NOT_READY_GRACE_MS / 1000, briefOutage };
    }
    // etcd does not record since when a member has been unhealthy, so the default wait applies.
    if (member === undefined || member.health === "healthy") return undefined;
    return { shouldRecheck: true, briefOutage: `controller ${member.name} is unhealthy, although its k0s runs` };
}
