/** One failed probe does not show whether a controller is down or only restarting. Its heartbeats do. */
import type { ClusterFacts } from "../../model/cluster";
import { DEAD_AFTER_MS, heartbeatAge } from "../../model/membership/heartbeats";

/**
 * The cluster as it would be if the unhealthy members that still count as alive recovered. Undefined if there are none.
 * Use it only to tell whether waiting could lift a refusal, never to permit a step.
 */
export function assumeRecovery(cluster: ClusterFacts): ClusterFacts | undefined {
    const recovering = cluster.members.filter(
        (member) => member.health !== "healthy" && heartbeatAge(member, cluster) < DEAD_AFTER_MS,
    );
    if (recovering.length === 0) return undefined;
    const members = cluster.members.map((member) =>
        recovering.includes(member) ? { ...member, health: "healthy" as const } : member,
    );
    return { ...cluster, members };
}
