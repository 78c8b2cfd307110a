/**
 * The join protocol of a k0s controller, with k0s's own retries. The joiner becomes an etcd member before its etcd
 * starts (see docs/development/observed.md 1).
 */
import { httpsUrl } from "../model/address";
import { EtcdError } from "../model/etcd";
import { TIMING } from "../timing";
import type { SimCluster } from "./cluster";
import type { ControllerDaemon } from "./controller";
import type { JoinToken } from "./token";

/** Fetches the cluster's CA, then requests to be added as an etcd learner. */
export function joinCluster(joiner: ControllerDaemon, token: JoinToken | undefined): void {
    if (token === undefined) return joiner.crashSoon("Error: failed to decode the join token");
    joiner.unit.log(`Joining existing cluster via ${httpsUrl(token.host, token.port)}`);
    joiner.schedule(TIMING.fetchCa, () => fetchCa(joiner, token, 1));
}

function fetchCa(joiner: ControllerDaemon, token: JoinToken, attempt: number): void {
    const server = connectToJoinApi(joiner, token);
    if (typeof server === "string") {
        if (attempt < TIMING.fetchTries) {
            return joiner.schedule(TIMING.fetchPause, () => fetchCa(joiner, token, attempt + 1));
        }
        const via = httpsUrl(token.host, token.port);
        return joiner.crashSoon(
            `Error: failed to join controller: failed to join existing cluster via ${via}: ${server}`,
        );
    }
    joiner.writePki(server);
    joiner.host.files.mkdir(`${joiner.config.dataDir}/etcd`);
    const [earliest, latest] = TIMING.joinRequest;
    const delay = joiner.world.random.within([earliest - TIMING.fetchCa, latest - TIMING.fetchCa]);
    joiner.schedule(delay, () => requestMembership(joiner, token, 1));
}

function requestMembership(joiner: ControllerDaemon, token: JoinToken, attempt: number): void {
    const server = connectToJoinApi(joiner, token);
    try {
        if (typeof server === "string") throw new EtcdError(14, server);
        joiner.onMemberAdded(server, server.etcd.add(joiner.config.peerAddress, true));
    } catch (error) {
        if (!(error instanceof EtcdError)) throw error;
        if (attempt >= TIMING.joinTries) return joiner.crashSoon(`Error: failed to join controller: ${error.message}`);
        const delay = Math.min(TIMING.joinRetryFirst * 2 ** (attempt - 1), TIMING.joinRetryLongest);
        joiner.schedule(delay, () => requestMembership(joiner, token, attempt + 1));
    }
}

/** Returns the cluster behind the token's server, or the connection error. */
function connectToJoinApi(joiner: ControllerDaemon, token: JoinToken): SimCluster | string {
    const route = joiner.world.network.route(joiner.host, token.host, token.port);
    if (route.verdict !== "open") return route.verdict === "blocked" ? "i/o timeout" : "connection refused";
    const cluster = joiner.world.clusters.find((candidate) => candidate.daemonOnHost(route.host) !== undefined);
    if (cluster === undefined || !cluster.etcd.isAvailable || !cluster.acceptsToken(token)) return "go away";
    return cluster;
}
