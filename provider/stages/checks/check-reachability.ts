/**
 * Before a node joins, tests that no firewall blocks its TCP connections to and from the cluster (safety.md 16).
 * Joining a controller whose etcd peer port is blocked can cost quorum immediately, and k0s does not check for that
 * (k0s#7628).
 *
 * `target` is the joining host, and `peerAddress` is its address within the cluster. The "helper" is the existing
 * controller through which the provider accesses the cluster.
 */
import { formatProblems } from "../../basics/message";
import type { HostView } from "../../adapters/host";
import { findJoiningMembers } from "../../decide/join/joining-members";
import { readUnfinishedRecords } from "../../lock/read-locks";
import { addressesOf, haveCommonAddress, formatHostPort, isSameAddress, peerAddressesOf } from "../../model/addresses";
import { apiPortOf, apiServerOf, externalHostOf, joinPortOf, joinServerOf } from "../../adapters/k0s/api-address";
import { PORTS } from "../../adapters/k0s/paths";
import { Deadline, type PollResult, waitFor } from "../../basics/deadline";
import { adviceText, isFailure, reasonOf, RefusedError, UNOBSERVED } from "../../basics/errors";
import { formatCount } from "../../basics/text";
import { balancerHookOf, hasHook } from "../hooks";
import { type HostOperation, runsWorkloads } from "../operation";
import { stage } from "../stage";
import { CHECK_SECONDS } from "../timing";
import { hostRefusal } from "../refusal";
import { bestEffort } from "../../basics/best-effort";
import { retrying } from "../../basics/retry";
import { readCluster } from "../../cluster/cluster-view";
import { recoveringMembers } from "../../decide/health/recovering-members";
import type { Member } from "../../model/cluster";

/** Milliseconds without a response after which a port counts as blocked. Covers two retransmissions of a SYN. */
export const PROBE_TIMEOUT = 4000;

export const OPEN_PORTS_ADVICE =
    "Open these ports between the nodes (security group, firewall, load balancer) and run again.";

const CHECK_BALANCER_ADVICE =
    "Check that the load balancer has a listener and a healthy controller for this port, and that the host may reach it. Then run again.";

/** A TCP connection to test. The probe runs on the host `from`. */
interface NetworkPath {
    readonly from: HostView;
    readonly to: string;
    readonly port: number;
    /**
     * True if a server should already listen on the port, so a refused connection is a failure. If false, a refused
     * connection passes the test, because the response shows that packets get through.
     */
    readonly expectsListener: boolean;
}

/** Milliseconds to log in to a controller and read its addresses. */
const LOGIN_TIMEOUT = 20_000;

/**
 * Throws if a path that the joining node needs is closed. For a joining controller, inbound paths are tested too, from
 * each etcd member in `controllers`. An unreachable member is skipped with a warning.
 */
export const checkReachability = stage(
    "checking reachability",
    ({ timeouts }) => timeouts.api,
    (operation: HostOperation, controllers: readonly HostView[], deadline: Deadline) =>
        retrying(() => requireOpenPaths(operation, controllers, deadline), {
            waits: true,
            firstPause: false,
            deadline,
        }),
);

async function requireOpenPaths(
    operation: HostOperation,
    controllers: readonly HostView[],
    stageDeadline: Deadline,
): Promise<string> {
    const deadline = Deadline.afterSeconds(CHECK_SECONDS);
    const paths =
        operation.kind === "controller"
            ? controllerPaths(operation, await filterReachableMembers(operation, controllers, deadline))
            : workerPaths(operation);
    const loadBalancerPaths = paths.filter((path) => leadsToBalancer(path, operation));
    const directPaths = paths.filter((path) => !loadBalancerPaths.includes(path));
    const failuresByPath = await Promise.all(directPaths.map((path) => describeClosedPaths([path], deadline)));
    const failuresOf = (path: NetworkPath): string[] => failuresByPath[directPaths.indexOf(path)] ?? [];
    const failedPaths = directPaths.filter((path) => failuresOf(path).length > 0);
    const pendingPaths = await findPathsAwaitingHook(operation, failedPaths);
    const closedDirectPaths = failedPaths.filter((path) => !pendingPaths.includes(path));
    const areDirectPathsOpen = closedDirectPaths.length === 0;
    const advice = areDirectPathsOpen ? CHECK_BALANCER_ADVICE : adviceForClosedPaths(operation, closedDirectPaths);
    // Direct paths are tested once, but the load balancer is retried until the stage times out. In a dry run, or if
    // a direct path has already failed, the expired deadline `within(0)` allows only one attempt.
    const shouldWaitForBalancer = areDirectPathsOpen && operation.isDryRun !== true;
    const balancerDeadline = shouldWaitForBalancer ? stageDeadline : stageDeadline.within(0);
    const balancerFailures = await retryClosedPaths(loadBalancerPaths, balancerDeadline);
    const failures = [...closedDirectPaths.flatMap(failuresOf), ...balancerFailures];
    if (failures.length > 0) {
        const { details } = hostRefusal(operation, {
            stage: "checking reachability",
            what: formatProblems(failures),
            advice,
        });
        throw new RefusedError({ ...details, isTransient: await isMemberRestarting(operation, closedDirectPaths) });
    }
    return `${formatCount(paths.length - pendingPaths.length, "path")} open`;
}

/** True if the paths are closed only because a member that was healthy a moment ago is down. */
async function isMemberRestarting(
    { cluster, clusterFacts, isDryRun }: HostOperation,
    closedPaths: readonly NetworkPath[],
): Promise<boolean> {
    const leadTo = (members: readonly Member[]): boolean =>
        closedPaths.every(({ to }) => peerAddressesOf(members).includes(to));
    if (isDryRun === true || closedPaths.length === 0 || !leadTo(clusterFacts.members)) return false;
    const facts = await bestEffort(readCluster(cluster, {}, Deadline.afterSeconds(CHECK_SECONDS)));
    return facts !== undefined && leadTo(recoveringMembers(facts));
}

/**
 * A port that a hook closed for a host's earlier removal stays closed until its next join runs `hooks.afterStart`. This
 * join needs nothing but etcd from such a member, unless the join token points to it.
 */
async function findPathsAwaitingHook(operation: HostOperation, paths: readonly NetworkPath[]): Promise<NetworkPath[]> {
    const { cluster, clusterFacts, kind } = operation;
    if (paths.length === 0 || kind === "worker" || !hasHook(operation, "afterStart")) return [];
    const records = await readUnfinishedRecords(cluster.kube);
    const peers = findJoiningMembers(clusterFacts, records).flatMap(({ peerHosts }) => peerHosts);
    const { host } = joinServerOf(cluster.config, cluster.helperControllerFacts.address);
    return paths.filter(({ to, port }) => port !== PORTS.etcdPeer && peers.includes(to) && !isSameAddress(to, host));
}

/**
 * A firewall is not the only cause of a closed port. A user's `beforeStop` hook may block it to take a controller out
 * of the load balancer, and the block remains if that Pulumi run was killed.
 */
function adviceForClosedPaths({ inputs, clusterFacts }: HostOperation, closedPaths: readonly NetworkPath[]): string {
    const peers = peerAddressesOf(clusterFacts.members);
    const hosts = closedPaths
        .filter(({ to, port }) => port !== PORTS.etcdPeer && peers.includes(to))
        .map(({ to }) => to);
    const hook = balancerHookOf({ inputs });
    if (hosts.length === 0 || !hasHook({ inputs }, hook)) return OPEN_PORTS_ADVICE;
    return adviceText([
        `If a restart or removal of ${[...new Set(hosts)].join(" or ")} was interrupted, its \`hooks.${hook}\` ` +
            "is still in effect: run the commands of `hooks.afterStart` on that host, then run `pulumi up` " +
            "again.",
        `Otherwise: ${OPEN_PORTS_ADVICE}`,
    ]);
}

/** k0s's `spec.api.externalAddress` is assumed to be a load balancer, unless it is the address of a controller. */
function leadsToBalancer({ to }: NetworkPath, { cluster, clusterFacts }: HostOperation): boolean {
    return (
        to === externalHostOf(cluster.config) &&
        !clusterFacts.members.some(({ peerHosts }) => haveCommonAddress(peerHosts, [to]))
    );
}

/**
 * Retries until all paths are open or the deadline passes, because a cloud load balancer takes minutes to register a
 * target.
 */
function retryClosedPaths(paths: readonly NetworkPath[], deadline: Deadline): Promise<string[]> {
    const poll = async (): Promise<PollResult<string[]>> => {
        const closedPaths = await describeClosedPaths(paths, Deadline.after(PROBE_TIMEOUT));
        const pendingReason = `waiting for the load balancer to have a healthy target: ${closedPaths.join("; ")}`;
        return closedPaths.length === 0 || deadline.expired ? { done: closedPaths } : { pendingReason };
    };
    return waitFor({ stage: "checking reachability", deadline, poll, interval: 2000 });
}

/** Returns the controllers that are reachable etcd members. A non-member's firewall cannot affect the join. */
async function filterReachableMembers(
    { cluster, clusterFacts, inputs, log }: HostOperation,
    controllers: readonly HostView[],
    deadline: Deadline,
): Promise<HostView[]> {
    const peers = peerAddressesOf(clusterFacts.members);
    const k0sPaths = { dataDir: inputs.dataDir, k0sPath: inputs.k0s.installPath };
    const probes = controllers.map(async (host): Promise<HostView[]> => {
        // The helper is already known to be a reachable member.
        if (host.address === cluster.helperController.address) return [host];
        try {
            // Any command shows that a member responds. The probe takes a second longer on one that has just joined.
            if (haveCommonAddress([host.address], peers)) {
                await host.exists(inputs.dataDir, deadline.within(LOGIN_TIMEOUT));
                return [host];
            }
            const hostFacts = await host.probe(k0sPaths, deadline.within(LOGIN_TIMEOUT), "machine");
            return haveCommonAddress(addressesOf(hostFacts), peers) ? [host] : [];
        } catch (error) {
            if (!isFailure(error, UNOBSERVED)) throw error;
            log.warn(`skipping the reachability check from ${host.address}: ${reasonOf(error)}`);
            return [];
        }
    });
    return (await Promise.all(probes)).flat();
}

/** Tests the paths, and returns a message for each closed path. */
export async function describeClosedPaths(paths: readonly NetworkPath[], deadline: Deadline): Promise<string[]> {
    const probes = paths.map(async ({ from, to, port, expectsListener }) => {
        const probe = (): ReturnType<HostView["probePort"]> => from.probePort(to, port, deadline.within(PROBE_TIMEOUT));
        let portState = await probe();
        // Unlike a timeout, a refusal is a single packet.
        if (expectsListener && portState === "refused") portState = await probe();
        const isClosed = portState === "blocked" || (expectsListener && portState === "refused");
        return isClosed ? [`${from.address} → ${formatHostPort({ host: to, port })} is ${portState}`] : [];
    });
    return (await Promise.all(probes)).flat();
}

/** A node that is about to be installed. */
export interface PlannedNode extends Pick<HostOperation, "inputs" | "peerAddress"> {
    readonly target: HostView;
}

/**
 * The network paths between `node` and the first controller of a cluster that is not bootstrapped yet. Omits the load
 * balancer, which has no backend so far.
 */
export function pathsToFirstController(node: PlannedNode, firstController: PlannedNode): NetworkPath[] {
    const { k0sConfig: config } = firstController.inputs;
    const address = firstController.peerAddress;
    const apiPort = apiPortOf(config);
    const cluster = { config, apiPort, helperControllerFacts: { address } };
    const join = { ...node, cluster, clusterFacts: { members: [{ peerHosts: [address] }] } };
    const paths = node.inputs.role === "worker" ? workerPaths(join) : controllerPaths(join, [firstController.target]);
    return paths
        .filter(({ to }) => to === address || to === node.peerAddress)
        .map((path) => ({ ...path, expectsListener: false }));
}

/** The joining node and the cluster settings that determine which network paths it needs. */
interface JoinTopology extends PlannedNode {
    readonly cluster: {
        readonly config: unknown;
        readonly apiPort: number;
        readonly helperControllerFacts: { readonly address: string };
    };
    readonly clusterFacts: { readonly members: readonly { readonly peerHosts: readonly string[] }[] };
}

function controllerPaths(operation: JoinTopology, controllers: readonly HostView[]): NetworkPath[] {
    const { target, peerAddress, cluster, clusterFacts } = operation;
    const inboundPorts = runsWorkloads(operation) ? [PORTS.etcdPeer, PORTS.kubelet] : [PORTS.etcdPeer];
    const peers = clusterFacts.members.flatMap((member) => member.peerHosts).filter((host) => host !== peerAddress);
    // The join token directs k0s to this address. Test it separately unless the paths to the etcd members cover it,
    // because a load balancer may not forward the join port.
    const joinServer = joinServerOf(cluster.config, cluster.helperControllerFacts.address);
    const isJoinServerCovered =
        joinServer.port === joinPortOf(cluster.config) && haveCommonAddress(peers, [joinServer.host]);
    const inboundPaths = controllers.flatMap((from) =>
        inboundPorts.map((port) => ({ from, to: peerAddress, port, expectsListener: false })),
    );
    const outboundPaths = peers.flatMap((to) => {
        const ports = [PORTS.etcdPeer, cluster.apiPort, joinPortOf(cluster.config)];
        return ports.map((port) => ({ from: target, to, port, expectsListener: true }));
    });
    if (!isJoinServerCovered)
        outboundPaths.push({ from: target, to: joinServer.host, port: joinServer.port, expectsListener: true });
    return [...inboundPaths, ...outboundPaths];
}

function workerPaths({ target, cluster }: JoinTopology): NetworkPath[] {
    const api = apiServerOf(cluster.config, cluster.helperControllerFacts.address);
    return [{ from: target, to: api.host, port: api.port, expectsListener: true }];
}
