import { Deadline } from "../../basics/deadline";
import { ConnectionError, TimeoutError } from "../../basics/errors";
import { withProgressLog } from "../../basics/progress";
import { readCluster } from "../../cluster/cluster-view";
import { attemptUnlessGone } from "../../cluster/lost-hosts";
import { hasHeartbeat } from "../../decide/state/alive";
import { livenessOf, findNodeAndMember } from "../../decide/state/dead";
import type { ClusterFacts } from "../../model/cluster";
import type { HostFacts } from "../../model/host";
import type { KnownNode } from "../../model/outputs";
import type { Action } from "../../run/in-flight";
import type { Session } from "./session";
import { PROBE_STAGE } from "./target";

export type Probed = { readonly host: HostFacts } | { readonly failure: ConnectionError };

/** If the cluster reports a host as dead, a run waits one `perDialTimeout` for it, clamped to this range of seconds. */
const DEAD_WAIT = { least: 15, most: 30 };
/** The timeout of later attempts in the same run, which only check whether the host has come back. */
const RECHECK_SECONDS = 1;
/** A dial ends up to this many seconds before its deadline, because it pauses between attempts. */
const LONGEST_PAUSE = 5;
export const CLUSTER_SECONDS = 60;

/** Returns a connection failure instead of throwing it. `input` names the setting that a timeout error refers to. */
export async function probeHost({ probe, inputs, log }: Session, seconds: number, input?: string): Promise<Probed> {
    try {
        const limit = seconds === inputs.timeouts.connect ? "timeouts.connect" : input;
        return { host: await withProgressLog(log, PROBE_STAGE, Deadline.afterSeconds(seconds, limit), probe) };
    } catch (error) {
        if (error instanceof ConnectionError) return { failure: error };
        throw error;
    }
}

/**
 * Probes the host, waiting up to `timeouts.connect` for it. If the cluster confirms that the node is dead, waits only
 * `DEAD_WAIT`, once per run.
 */
export async function probeUnlessDead(session: Session, action: Action, view: Promise<ClusterFacts>): Promise<Probed> {
    const { host, timeouts, connection } = session.inputs;
    // Tracks the hosts that have not responded in this run, and those that a restore declared gone ("lost").
    const { silent } = session.run;
    const wait = Math.min(Math.max(connection.perDialTimeout, DEAD_WAIT.least), DEAD_WAIT.most);
    if (action === "remove" && silent.isLost(host) && !hasNodeOrMember(session.state, await view)) {
        const probe = (deadline: Deadline): Promise<HostFacts> =>
            attemptUnlessGone(silent, host, () => session.probe(deadline));
        return probeHost({ ...session, probe }, wait);
    }
    if (session.state.nodeName === undefined || timeouts.connect <= wait) return probeHost(session, timeouts.connect);
    const end = Deadline.afterSeconds(timeouts.connect);
    const waitFully = (): Promise<Probed> =>
        probeHost(session, Math.max(end.remaining / 1000, RECHECK_SECONDS), "timeouts.connect");

    let seconds = Math.max(wait - silent.silentFor(host) / 1000, RECHECK_SECONDS);
    for (let facts = view; ; seconds = wait) {
        const askedAt = performance.now();
        const probed = await probeHost(session, seconds).catch((error: unknown) => {
            if (error instanceof TimeoutError) return undefined;
            throw error;
        });
        if (probed === undefined || "host" in probed || !probed.failure.retryable) {
            silent.delete(host);
            // A timeout after the login means a slow host, not a dead one.
            return probed ?? waitFully();
        }
        // A failure well before the deadline means that `dialErrorLimit` was reached.
        const hitDialLimit = (performance.now() - askedAt) / 1000 < seconds - LONGEST_PAUSE;
        if (hitDialLimit) return probed;
        silent.add(host, askedAt);
        const verdict = verdictOn(session.state, action, await facts);
        if (verdict === "dead") return probed;
        if (verdict === "wait" || end.remaining <= wait * 1000) return waitFully();
        facts = readCluster(session.cluster, {}, Deadline.afterSeconds(CLUSTER_SECONDS));
        await facts;
    }
}

function hasNodeOrMember(known: KnownNode, cluster: ClusterFacts): boolean {
    const { node, member } = findNodeAndMember(known, cluster);
    return node !== undefined || member !== undefined;
}

/**
 * What the cluster reports about an unreachable node: `dead` (stop waiting), `dying` (unhealthy, so check again) or
 * `wait` (healthy, or not joined yet).
 */
function verdictOn(known: KnownNode, action: Action, cluster: ClusterFacts): "dead" | "dying" | "wait" {
    const { node, member } = findNodeAndMember(known, cluster);
    if (!hasNodeOrMember(known, cluster)) return action === "remove" ? "dead" : "wait";
    if (livenessOf(known, cluster).livenessState === "dead") return "dead";
    const isUp = member === undefined ? node !== undefined && hasHeartbeat(node, cluster) : member.health === "healthy";
    return isUp ? "wait" : "dying";
}
