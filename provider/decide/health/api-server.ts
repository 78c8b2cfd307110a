/** A controller whose API port is closed looks healthy from its own host. Only the helper controller's probe shows the fault. */
import { shortList } from "../../basics/text";
import type { ClusterFacts, Member } from "../../model/cluster";
import { type Drift, uniqueDrift } from "../../model/drift";
import { summarizeDrift } from "../../model/drift-sentences";
import { DEAD_AFTER_MS, heartbeatAge } from "../../model/membership/heartbeats";

const NOT_READY = "/readyz is not ok";

/** `failingChecks` are those of `/readyz`. A member's health depends only on the check `etcd`. */
export function apiServerFaults(member: Member | undefined, failingChecks: readonly string[] = []): Drift[] {
    if (member === undefined || member.learner) return [];
    if (member.health === "unhealthy") return [{ kind: "api-unreachable", subject: member.name }];
    return failingChecks.length === 0
        ? []
        : [{ kind: "api-unready", subject: member.name, checks: shortList(failingChecks) }];
}

export function describeUnreadyApi(failingChecks: readonly string[]): string {
    return failingChecks.length === 0 ? NOT_READY : `${NOT_READY}: the API server fails ${shortList(failingChecks)}`;
}

/** Only a refresh waits long enough to tell this fault from a restart, so an update keeps the stored finding. */
export function keepApiServerFault(found: readonly Drift[] = [], stored: readonly Drift[] = []): Drift[] {
    const faults = stored.filter(({ kind }) => kind === "api-unreachable" || kind === "api-unready");
    return uniqueDrift([...found, ...faults]);
}

/** The Service `kubernetes` still leads to such a controller while its k0s runs, so any node's connection can fail. */
export function blameApiServers(symptom: string, cluster: ClusterFacts): string {
    const running = cluster.members.filter((member) => heartbeatAge(member, cluster) < DEAD_AFTER_MS);
    const faults = running.flatMap((member) => apiServerFaults(member));
    return faults.length === 0 ? symptom : `${summarizeDrift(faults)}. That may be why ${symptom}`;
}
