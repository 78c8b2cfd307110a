/**
 * Probes a host: connects over SSH and reads the host's state. An unreachable host may only be booting, so a probe
 * normally keeps trying for `timeouts.connect`. That time is wasted on a dead machine, so the wait is cut short if etcd
 * or Kubernetes shows that the node is dead.
 */
import { Deadline } from "../../basics/deadline";
import { isFailure, type MkeError, NO_CONNECTION, recover, UNREACHABLE } from "../../basics/errors";
import { withProgressLog } from "../../basics/progress";
import { readCluster } from "../../cluster/cluster-view";
import { failFastIfHostLost } from "../../cluster/lost-hosts";
import { findNodeAndMember, statusOf } from "../../decide/dead-nodes/dead-nodes";
import type { ClusterFacts } from "../../model/cluster";
import type { HostFacts } from "../../model/host";
import type { KnownNode } from "../../model/outputs";
import type { Action } from "../../run/in-flight";
import type { Session } from "./session";
import { PROBE_STAGE } from "./target";

export type ProbeResult = { readonly host: HostFacts } | { readonly failure: MkeError };

/** The wait for a dead host is `connection.perDialTimeout` (one SSH connection attempt), clamped to this range. */
const DEAD_WAIT_SECONDS = { min: 15, max: 30 };
/** The timeout once this run has already waited for the dead host. It only checks whether the host has come back. */
const RECHECK_SECONDS = 1;
/** The SSH client pauses between connection attempts, so it may give up this many seconds before its deadline. */
const MAX_DIAL_PAUSE_SECONDS = 5;
export const READ_CLUSTER_SECONDS = 60;

/**
 * Probes the host for up to `seconds`. Returns a connection failure instead of throwing it. `timeoutInput` is the name
 * of the input that a timeout's error message mentions, such as "timeouts.connect".
 */
export async function probeHost(
    { probe, inputs, log }: Session,
    seconds: number,
    timeoutInput?: string,
): Promise<ProbeResult> {
    const timeoutName = seconds === inputs.timeouts.connect ? "timeouts.connect" : timeoutInput;
    const deadline = Deadline.afterSeconds(seconds, timeoutName);
    const result = withProgressLog(log, PROBE_STAGE, deadline, probe).then((host) => ({ host }));
    return recover(result, NO_CONNECTION, (failure) => ({ failure }));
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
    const { unresponsiveHosts } = session.run;
    const deadWaitSeconds = Math.min(Math.max(connection.perDialTimeout, DEAD_WAIT_SECONDS.min), DEAD_WAIT_SECONDS.max);
    // A restore from a backup can declare hosts "lost": permanently gone. Do not spend the full timeout on removing a
    // lost host that has neither a Node nor an etcd member. `failFastIfHostLost` shortens the attempt, or skips it if
    // the host has already failed to respond in this run.
    if (
        action === "remove" &&
        unresponsiveHosts.isLost(host) &&
        !hasNodeOrMember(session.state, await pendingCluster)
    ) {
        const probe = (deadline: Deadline): Promise<HostFacts> =>
            failFastIfHostLost(unresponsiveHosts, host, () => session.probe(deadline));
        return probeHost({ ...session, probe }, deadWaitSeconds);
    }
    // Use the normal timeout if it is already short, or if there is no stored node name to look up in the cluster.
    if (session.state.nodeName === undefined || timeouts.connect <= deadWaitSeconds)
        return probeHost(session, timeouts.connect);
    return probeUntilConfirmedDead(session, action, pendingCluster, deadWaitSeconds);
}

/** Probes in intervals of `deadWaitSeconds`, and asks the cluster after each failure whether the node is dead. */
async function probeUntilConfirmedDead(
    session: Session,
    action: Action,
    pendingCluster: Promise<ClusterFacts>,
    deadWaitSeconds: number,
): Promise<ProbeResult> {
    const { host, timeouts } = session.inputs;
    const { unresponsiveHosts } = session.run;
    const connectDeadline = Deadline.afterSeconds(timeouts.connect);
    const probeUntilDeadline = (): Promise<ProbeResult> =>
        probeHost(session, Math.max(connectDeadline.remaining / 1000, RECHECK_SECONDS), "timeouts.connect");

    // Time that this run has already spent waiting for the host counts towards the first interval.
    let seconds = Math.max(deadWaitSeconds - unresponsiveHosts.unresponsiveForMs(host) / 1000, RECHECK_SECONDS);
    let latestCluster = pendingCluster;
    for (;;) {
        const probeStartedAt = performance.now();
        const result = await recover(probeHost(session, seconds), ["timeout"], () => undefined);
        // Leave the loop if the host responded, or if waiting cannot fix the failure.
        if (result === undefined || "host" in result || !isFailure(result.failure, UNREACHABLE)) {
            unresponsiveHosts.markResponsive(host);
            // `result` is undefined after a `TimeoutError`: the login succeeded, but reading the host's state took too
            // long. The host is slow rather than dead, so it gets the rest of `timeouts.connect`.
            return result ?? probeUntilDeadline();
        }
        // A failure well before the deadline means that SSH used up its `connection.dialErrorLimit` attempts.
        const hitDialLimit = (performance.now() - probeStartedAt) / 1000 < seconds - MAX_DIAL_PAUSE_SECONDS;
        if (hitDialLimit) return result;
        unresponsiveHosts.markUnresponsive(host, probeStartedAt);
        const condition = classifyUnreachableNode(session.state, action, await latestCluster);
        if (condition === "dead") return result;
        if (condition === "wait" || connectDeadline.remaining <= deadWaitSeconds * 1000) return probeUntilDeadline();
        latestCluster = readCluster(session.cluster, {}, Deadline.afterSeconds(READ_CLUSTER_SECONDS));
        await latestCluster;
        seconds = deadWaitSeconds;
    }
}

function hasNodeOrMember(storedNode: KnownNode, cluster: ClusterFacts): boolean {
    const { node, member } = findNodeAndMember(storedNode, cluster);
    return node !== undefined || member !== undefined;
}

/**
 * Decides from the cluster's state how long to wait for an unreachable host:
 * - `dead`: stop waiting. The node is dead, or it is being removed and has already left the cluster.
 * - `dying`: the node is unhealthy, but does not count as dead yet. Ask the cluster again after the next probe.
 * - `wait`: wait for the full timeout. The node is healthy, or has not joined yet.
 */
function classifyUnreachableNode(
    storedNode: KnownNode,
    action: Action,
    cluster: ClusterFacts,
): "dead" | "dying" | "wait" {
    if (!hasNodeOrMember(storedNode, cluster)) return action === "remove" ? "dead" : "wait";
    const { livenessState, isUp } = statusOf(storedNode, cluster);
    if (livenessState === "dead") return "dead";
    return isUp ? "wait" : "dying";
}
