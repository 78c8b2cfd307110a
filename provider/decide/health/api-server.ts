/** A controller whose API port is closed looks healthy from its own host. Only the helper controller's probe shows the fault. */
import type { ClusterFacts, Member } from "../../model/cluster";
import { DEAD_AFTER_MS, heartbeatAge } from "../../model/membership/heartbeats";

const FAULT = "is not ready, or its port is closed to another controller";

export function apiServerFaults(member: Member | undefined): string[] {
    return member?.health !== "unhealthy" || member.learner ? [] : [`the API server of ${member.name} ${FAULT}`];
}

/** Only a refresh waits long enough to tell this fault from a restart, so an update keeps the stored finding. */
export function keepApiServerFault(found: readonly string[] = [], stored: readonly string[] = []): string[] {
    return [...new Set([...found, ...stored.filter((message) => message.endsWith(FAULT))])];
}

/** The Service `kubernetes` still leads to such a controller while its k0s runs, so any node's connection can fail. */
export function blameApiServers(symptom: string, cluster: ClusterFacts): string {
    const running = cluster.members.filter((member) => heartbeatAge(member, cluster) < DEAD_AFTER_MS);
    const faults = running.flatMap(apiServerFaults);
    return faults.length === 0 ? symptom : `${faults.join("; ")}. That may be why ${symptom}`;
}
