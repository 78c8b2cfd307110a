/** A dead controller and a blocked SSH port cause the same drift. etcd's health tells them apart. */
import { isClusterDrift } from "../../model/drift";
import type { ObservedOutputs } from "../../model/outputs";
import { statusOf } from "../dead-nodes/dead-nodes";
import { clusterHeadline, unhealthyVotersAdvice } from "../etcd/headline";
import { countVoters } from "../plans/plan-common";
import type { Facts } from "../tasks/facts";
import type { DriftDecision } from "../tasks/refresh";
import { recoveringMembers } from "./recovering-members";

const REPAIR_ADVICE = "To repair the drift, run `pulumi up --refresh`.";
const SSH_ADVICE = "still serves, so do not replace it. Check its SSH server, firewall and `connection`.";

export interface ControlPlaneReport {
    /** The cluster's headline, then the next step, unless the drift's own sentence has it. */
    readonly lines: readonly string[];
    /** A voter is unhealthy, and is not merely another controller that may be restarting. */
    readonly isDegraded: boolean;
}

/** Undefined for a worker, and for a controller without drift of its own. A ghost's sentence already has etcd's health. */
export function reportControlPlane(
    { inputs, host, state, cluster, nodeName }: Facts,
    decision: DriftDecision,
    { drift, reported = [] }: ObservedOutputs,
): ControlPlaneReport | undefined {
    if (inputs.role === "worker" || [...drift, ...reported].every(isClusterDrift)) return undefined;
    const { member: own } = statusOf(state, cluster);
    const recovering = recoveringMembers(cluster).filter((member) => member !== own);
    const down = cluster.members.filter((one) => !one.learner && one.health !== "healthy" && !recovering.includes(one));
    const isRepairable = decision.drift.length > 0 && decision.action !== "fail";
    const toRecover = down.filter((member) => member !== own || !isRepairable).map(({ peerHosts }) => peerHosts[0]);
    const lines = [clusterHeadline(countVoters(cluster))];
    if (toRecover.length > 0) lines.push(unhealthyVotersAdvice(toRecover));
    else if (isRepairable) lines.push(REPAIR_ADVICE);
    if (host === undefined && own?.health === "healthy") lines.push(`Controller ${nodeName} ${SSH_ADVICE}`);
    return { lines, isDegraded: down.length > 0 };
}
