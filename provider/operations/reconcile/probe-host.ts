import { Deadline } from "../../basics/deadline";
import { ConnectionError, TimeoutError } from "../../basics/errors";
import { withProgressLog } from "../../basics/progress";
import { readCluster } from "../../cluster/cluster-view";
import { attemptUnlessLost } from "../../cluster/lost-hosts";
import { hasHeartbeat } from "../../decide/state/liveness";
import { livenessOf, findNodeAndMember } from "../../decide/state/dead-nodes";
import type { ClusterFacts } from "../../model/cluster";
import type { HostFacts } from "../../model/host";
import type { KnownNode } from "../../model/outputs";
import type { Action } from "../../run/in-flight";
import type { Session } from "./session";
import { PROBE_STAGE } from "./target";

export type ProbeResult = { readonly host: HostFacts } | { readonly failure: ConnectionError };

/** If the cluster reports a host as dead, a run waits one `perDialTimeout` for it, clamped to this range of seconds. */
const DEAD_WAIT_SECONDS = { min: 15, max: 30 };
/** The timeout of later attempts in the same run, which only check whether the host has come back. */
const RECHECK_SECONDS = 1;
/** A dial ends up to this many seconds before its deadline, because it pauses between attempts. */
const MAX_DIAL_PAUSE_SECONDS = 5;
export const READ_CLUSTER_SECONDS = 60;

/**
 * Returns a connection failure instead of throwing it. `timeoutInput` names the setting that a timeout error refers to.
 */
export async function probeHost(
    { probe, inputs, log }: Session,
    seconds: number,
    timeoutInput?: string,
): Promise<ProbeResult> {
    try {
        const timeoutName = seconds === inputs.timeouts.connect ? "timeouts.connect" : timeoutInput;
        return { host: await withProgressLog(log, PROBE_STAGE, Deadline.afterSeconds(seconds, timeoutName), probe) };
    } catch (error) {
        if (error instanceof ConnectionError) return { failure: error };
        throw error;
    }
}

/**
 * Probes the host, waiting up to `timeouts.connect` for it. If the cluster confirms that the node is dead, waits only
 * `DEAD_WAIT_SECONDS`, once per run.
 */
export async function probePossiblyDeadHost(
    session: Session,
    action: Action,
    pendingCluster: Promise<ClusterFacts>,
): Promise<ProbeResult> {
    const { host, timeouts, connection } = session.inputs;
    // A "lost" host was declared permanently gone when the cluster was restored from a backup.
    const { unresponsiveHosts } = session.run;
    const deadWaitSeconds = Math.min(Math.max(connection.perDialTimeout, DEAD_WAIT_SECONDS.min), DEAD_WAIT_SECONDS.max);
    if (
        action === "remove" &&
        unresponsiveHosts.isLost(host) &&
        !hasNodeOrMember(session.state, await pendingCluster)
    ) {
        const probe = (deadline: Deadline): Promise<HostFacts> =>
            attemptUnlessLost(unresponsiveHosts, host, () => session.probe(deadline));
        return probeHost({ ...session, probe }, deadWaitSeconds);
    }
    if (session.state.nodeName === undefined || timeouts.connect <= deadWaitSeconds)
        return probeHost(session, timeouts.connect);
    const connectDeadline = Deadline.afterSeconds(timeouts.connect);
    const probeUntilDeadline = (): Promise<ProbeResult> =>
        probeHost(session, Math.max(connectDeadline.remaining / 1000, RECHECK_SECONDS), "timeouts.connect");

    // Probe in short intervals, and ask the cluster after each whether the node is dead. Time that this run has already
    // spent waiting for the host counts towards the first interval.
    let seconds = Math.max(deadWaitSeconds - unresponsiveHosts.unresponsiveForMs(host) / 1000, RECHECK_SECONDS);
    for (let facts = pendingCluster; ; seconds = deadWaitSeconds) {
        const probeStartedAt = performance.now();
        const result = await probeHost(session, seconds).catch((error: unknown) => {
            if (error instanceof TimeoutError) return undefined;
            throw error;
        });
        if (result === undefined || "host" in result || !result.failure.retryable) {
            unresponsiveHosts.markResponsive(host);
            // A timeout after the login means a slow host, not a dead one.
            return result ?? probeUntilDeadline();
        }
        // A failure well before the deadline means that `dialErrorLimit` was reached.
        const hitDialLimit = (performance.now() - probeStartedAt) / 1000 < seconds - MAX_DIAL_PAUSE_SECONDS;
        if (hitDialLimit) return result;
        unresponsiveHosts.markUnresponsive(host, probeStartedAt);
        const condition = classifyUnreachableNode(session.state, action, await facts);
        if (condition === "dead") return result;
        if (condition === "wait" || connectDeadline.remaining <= deadWaitSeconds * 1000) return probeUntilDeadline();
        facts = readCluster(session.cluster, {}, Deadline.afterSeconds(READ_CLUSTER_SECONDS));
        await facts;
    }
}

function hasNodeOrMember(storedNode: KnownNode, cluster: ClusterFacts): boolean {
    const { node, member } = findNodeAndMember(storedNode, cluster);
    return node !== undefined || member !== undefined;
}

/**
 * What the cluster reports about an unreachable node: `dead` (stop waiting), `dying` (unhealthy, so check again) or
 * `wait` (healthy, or not joined yet).
 */
function classifyUnreachableNode(
    storedNode: KnownNode,
    action: Action,
    cluster: ClusterFacts,
): "dead" | "dying" | "wait" {
    const { node, member } = findNodeAndMember(storedNode, cluster);
    if (!hasNodeOrMember(storedNode, cluster)) return action === "remove" ? "dead" : "wait";
    if (livenessOf(storedNode, cluster).livenessState === "dead") return "dead";
    const isUp = member === undefined ? node !== undefined && hasHeartbeat(node, cluster) : member.health === "healthy";
    return isUp ? "wait" : "dying";
}
