/**
 * The join protocol of a k0s controller, with k0s's own retries. The joiner becomes an etcd member before its etcd
 * starts (see docs/development/observed.md 1).
 */
import { httpsUrl } from "../model/address";
import { EtcdError, GRPC } from "../model/etcd";
import { TIMING } from "../timing";
import type { ControllerDaemon } from "./controller";
import type { JoinToken } from "./token";

const JOIN_FAILED = "Error: failed to join controller";

/** Fetches the cluster's CA, then requests to be added as an etcd learner. */
export function joinCluster(joiner: ControllerDaemon, token: JoinToken | undefined): void {
    if (token === undefined) return joiner.crashSoon("Error: failed to decode the join token");
    if (joiner.host.stallsBeforeJoin) return joiner.schedule(1, () => joinCluster(joiner, token));
    joiner.unit.log(`Joining existing cluster via ${httpsUrl(token)}`);
    joiner.schedule(TIMING.fetchCa, () => fetchCa(joiner, token, 1));
}

function fetchCa(joiner: ControllerDaemon, token: JoinToken, attempt: number): void {
    const { cluster, error } = connectToJoinApi(joiner, token);
    if (cluster === undefined) {
        if (attempt < TIMING.fetchCaAttempts)
            return joiner.schedule(TIMING.fetchCaRetryDelay, () => fetchCa(joiner, token, attempt + 1));
        return joiner.crashSoon(`${JOIN_FAILED}: failed to join existing cluster via ${httpsUrl(token)}: ${error}`);
    }
    joiner.writePki(cluster);
    joiner.host.files.mkdir(`${joiner.config.dataDir}/etcd`);
    const [earliest, latest] = TIMING.joinRequest;
    joiner.schedule([earliest - TIMING.fetchCa, latest - TIMING.fetchCa], () => requestMembership(joiner, token, 1));
}

function requestMembership(joiner: ControllerDaemon, token: JoinToken, attempt: number): void {
    const { cluster, error: connectionError } = connectToJoinApi(joiner, token);
    try {
        if (cluster === undefined) throw new EtcdError(GRPC.unavailable, connectionError);
        joiner.onMemberAdded(cluster, cluster.etcd.add(joiner.config.peerAddress, /* learner */ true));
    } catch (error) {
        if (!(error instanceof EtcdError)) throw error;
        if (attempt >= TIMING.joinAttempts) return joiner.crashSoon(`${JOIN_FAILED}: ${error.message}`);
        const delay = Math.min(TIMING.joinBackoffMin * 2 ** (attempt - 1), TIMING.joinBackoffMax);
        joiner.schedule(delay, () => requestMembership(joiner, token, attempt + 1));
    }
}

/** Returns the cluster behind the token's server, or else the error that k0s would log. */
function connectToJoinApi({ world, host }: ControllerDaemon, token: JoinToken) {
    const route = world.network.route(host, token.host, token.port);
    if (route.verdict !== "open") return { error: route.verdict === "blocked" ? "i/o timeout" : "connection refused" };
    const cluster = world.clusters.find((candidate) => candidate.daemonOnHost(route.host) !== undefined);
    if (cluster === undefined || !cluster.etcd.isAvailable || !cluster.acceptsToken(token)) return { error: "go away" };
    return { cluster };
}
