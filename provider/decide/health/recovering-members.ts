/** One failed probe does not show whether a controller is down or only restarting. Its heartbeats do. */
import type { ClusterFacts, Member } from "../../model/cluster";
import { DEAD_AFTER_MS, heartbeatAge } from "../../model/membership/heartbeats";

/** The unhealthy members that still count as alive. */
export function recoveringMembers(cluster: ClusterFacts): Member[] {
    return cluster.members.filter(
        (member) => member.health !== "healthy" && heartbeatAge(member, cluster) < DEAD_AFTER_MS,
    );
}

/**
 * The cluster as it would be if those members recovered. Undefined if there are none.
 * Use it only to tell whether waiting could lift a refusal, never to permit a step.
 */
export function assumeRecovery(cluster: ClusterFacts): ClusterFacts | undefined {
    const recovering = recoveringMembers(cluster);
    if (recovering.length === 0) return undefined;
    const members = cluster.members.map((member) =>
        recovering.includes(member) ? { ...member, health: "healthy" as const } : member,
    );
    return { ...cluster, members };
}
