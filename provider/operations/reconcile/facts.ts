/**
 * Gathers the facts that planning needs: the state of the node's host, of the cluster, and of this run's other
 * operations.
 */
import { apiAccessOf, externalHostOf } from "../../adapters/k0s/api-address";
import { openHost } from "../../adapters/ssh/pool";
import { Deadline } from "../../basics/deadline";
import { omitUndefined } from "../../basics/omit-undefined";
import { ConnectionError, reasonOf, RefusedError, TimeoutError } from "../../basics/errors";
import { readCluster } from "../../cluster/cluster-view";
import { readCachedCluster } from "../../cluster/snapshot-cache";
import { addressOfExistingNode } from "../../decide/host/known-address";
import { nodeNameOf, type selectPeerAddress } from "../../decide/host/names";
import type { UnresponsiveEtcd, TargetEtcd } from "../../decide/plans/plan";
import { livenessOfStoredMachine } from "../../decide/state/liveness";
import { findNodeAndMember } from "../../decide/state/dead-nodes";
import { isOtherMachine } from "../../decide/state/identity";
import type { Facts, Situation } from "../../decide/tasks/facts";
import type { HeldLock } from "../../lock";
import { parseAllRecords } from "../../lock/records";
import { haveCommonAddress } from "../../model/addresses";
import { type Bag, stringify } from "../../model/bag";
import type { ClusterFacts } from "../../model/cluster";
import { nodeIps } from "../../model/flags";
import type { HostFacts, OperationRecord } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import type { Action } from "../../run/in-flight";
import { withResolvedServers } from "./api-servers";
import { reprobeWithMkePaths, probePaths } from "./layout";
import { queryTargetEtcd, probeTargetEtcd } from "./probe-etcd";
import { READ_CLUSTER_SECONDS, type ProbeResult, probeHost, probePossiblyDeadHost } from "./probe-host";
import { withReplacedHosts, withWorkerApiServers } from "./probe-other-hosts";
import { OwnHelperError } from "./retry-policy";
import type { Session } from "./session";
import { shortTimeoutSeconds, isUnreachable, PROBE_STAGE } from "./target";

/**
 * The source of an interrupted operation's progress, which is saved in the lock's Lease. A caller that holds the lock
 * passes `held`. Any other caller reads the Lease itself and passes `record`.
 */
export interface LockFacts {
    readonly held?: HeldLock;
    readonly record?: OperationRecord | undefined;
}

/**
 * Gathers uncached facts for a change. Under the lock, a controller counts as healthy only if its API server returns
 * the lock's current Lease, which proves that it serves this cluster's data (safety.md 9).
 */
export async function gatherFacts(session: Session, action: Action, { held, record }: LockFacts = {}): Promise<Facts> {
    const deadline = Deadline.afterSeconds(READ_CLUSTER_SECONDS);
    const cluster = readCluster(session.cluster, omitUndefined({ lease: held?.lease }), deadline)
        .then((facts) => withResolvedServers(session, facts, deadline))
        .then((facts) => (action === "remove" ? withWorkerApiServers : withReplacedHosts)(session, facts));
    const situation = await gatherSituation(session, action, cluster, () =>
        probePossiblyDeadHost(session, action, cluster),
    );
    const facts = buildFacts(session, situation);
    if (held !== undefined) return { ...facts, record: held.unfinishedOperation, records: parseAllRecords(held.lease) };
    // Until it holds the lock, an add plans from the host and the cluster alone, and ignores its saved progress.
    return { ...facts, record: action === "add" ? undefined : record, records: [record ?? []].flat() };
}

/** Facts for a refresh or a dry run, in which many nodes share one view of the cluster. */
export async function gatherSharedFacts(session: Session, action?: Action): Promise<Facts> {
    const { inputs } = session;
    const cluster = readCachedCluster(session.cluster, Deadline.afterSeconds(READ_CLUSTER_SECONDS));
    const etcd = inputs.role === "worker" ? undefined : queryTargetEtcd(session);
    // Treat a host that hangs after the SSH login as unreachable. That is safe here, because these facts never lead to
    // a change.
    const probe = (): Promise<ProbeResult> =>
        probeHost(session, shortTimeoutSeconds(inputs)).catch((error: unknown) => {
            if (error instanceof TimeoutError) return { failure: new ConnectionError(error.details) };
            throw error;
        });
    return buildFacts(session, await gatherSituation(session, action, cluster, probe, etcd));
}

/** Combines the probed host and cluster with facts about the program and the run's other operations. */
export function buildFacts(
    { node, run, inputs, state, isOnlyController, cluster: { config } }: Session,
    situation: Situation,
): Facts {
    const { clusterId } = situation.cluster.helper;
    return {
        ...{
            ...situation,
            inputs,
            state,
            isOnlyController,
            requested: node.inputs,
            isNew: node.isNew,
            record: undefined,
            records: [],
        },
        api: { apiAccess: apiAccessOf(config), ...omitUndefined({ externalAddress: externalHostOf(config) }) },
        run: {
            hasRemovedPredecessor: run.replacementTurns.hasRemoved(inputs),
            cloneAddress: situation.host && run.inFlight.findCloneAddress(situation.host),
            tokens: run.tokens,
            departures: run.departures(clusterId),
            mayStrandWorkers: allowsStrandedWorkers(run.program.checkedInputs(), inputs),
            inProgress: run.rolloutOf(clusterId).listChangingNodes(),
            // The node whose failure has stopped the rollout, so that no other healthy node is taken out of service.
            rolloutFailedNode: run.failures.findBlockingNode(clusterId, "turns"),
            replacedWorkers: run.program.replacements
                .listConfirmed()
                .filter(
                    ({ old, deletesFirst }) => old.role === "worker" && old.clusterId === clusterId && !deletesFirst,
                )
                .map(({ old }) => old.nodeName),
            attemptedRemovals: node.attemptedRemovals,
        },
    };
}

/** True if any listed controller permits removing a controller that workers still use as their only API server. */
function allowsStrandedWorkers(declaredInputs: readonly Bag[], { cluster }: NodeInputs): boolean {
    const hosts = declaredInputs
        .filter((node) => node["allowStrandedWorkers"] === true)
        .map(({ host }) => stringify(host));
    return cluster.controllers.some(({ host }) => haveCommonAddress([host], hosts));
}

async function gatherSituation(
    session: Session,
    action: Action | undefined,
    pendingCluster: Promise<ClusterFacts>,
    probe: () => Promise<ProbeResult>,
    etcd?: Promise<TargetEtcd | UnresponsiveEtcd>,
): Promise<Situation> {
    const { inputs, state, target } = session;
    const [firstProbe, cluster] = await Promise.all([probe(), pendingCluster]);
    const isReplaced =
        "failure" in firstProbe &&
        !isUnreachable(firstProbe.failure) &&
        (await shouldAcceptNewHostKey(session, action, cluster));
    if (isReplaced) {
        session.log.line("the SSH host key has changed: treating the host as a different machine");
        target.forgetHostKey();
    }
    const probeResult = isReplaced ? await probe() : firstProbe;
    if ("failure" in probeResult) return situationWithoutHost(session, probeResult.failure, cluster);
    const { host } = probeResult;
    if (!session.isOnlyController && isHelperItself(host, cluster))
        throw new OwnHelperError(host.address, cluster.helper.address);
    // The host may have been renamed or replaced. The node is still the one in the state.
    const nodeName = state.nodeName ?? nodeNameOf(host, inputs);
    return {
        host: action === "add" ? await reprobeWithMkePaths(target, { ...session, clusterFacts: cluster }, host) : host,
        cluster,
        nodeName,
        peerAddress: requireAddress(inputs, addressOfExistingNode(host, inputs, { ...state, nodeName }, cluster)),
        targetEtcd: await probeTargetEtcd(session, host, etcd),
    };
}

/**
 * Whether to accept an SSH host key that differs from the one in the state. It is accepted if the cluster reports the
 * node as dead. A removal also accepts it if a different machine has the address, and does not touch that machine
 * (safety.md 4).
 */
async function shouldAcceptNewHostKey(
    session: Session,
    action: Action | undefined,
    cluster: ClusterFacts,
): Promise<boolean> {
    const { inputs, state } = session;
    if (inputs.connection.hostKey !== undefined) return false;
    // Find the etcd member by ID, because an interrupted rebuild may have given its address to another member.
    const { member } = findNodeAndMember(state, cluster);
    if (
        livenessOfStoredMachine({ nodeName: state.nodeName, machineId: state.machineId, member }, cluster)
            .livenessState === "dead"
    )
        return true;
    if (action !== "remove") return false;
    const unpinnedHost = openHost(inputs.host, inputs.connection);
    const probe = (deadline: Deadline): Promise<HostFacts> => unpinnedHost.probe(probePaths(inputs), deadline);
    const probeResult = await probeHost({ ...session, probe }, inputs.timeouts.connect);
    return "host" in probeResult && isOtherMachine(probeResult.host, state);
}

/**
 * The facts for a host that could not be probed. Throws if the node's name is unknown, because nothing can be planned
 * without it.
 */
function situationWithoutHost({ inputs, state }: Session, failure: ConnectionError, cluster: ClusterFacts): Situation {
    const nodeName = state.nodeName ?? inputs.nodeName;
    // Not retryable: a retry only switches to another controller, which would not make this host respond.
    if (nodeName === undefined)
        throw isUnreachable(failure) ? new ConnectionError({ ...failure.details, retryable: false }) : failure;
    return {
        host: undefined,
        unreachableReason: reasonOf(failure),
        otherHostKey: !isUnreachable(failure),
        loginRejected: isUnreachable(failure) && !failure.retryable,
        cluster,
        nodeName,
        peerAddress: state.peerAddress ?? nodeIps(inputs)[0] ?? inputs.host,
    };
}

/** True if the host is also the helper: the controller through which this operation accesses the cluster. */
function isHelperItself(host: HostFacts, { helper, members }: ClusterFacts): boolean {
    const helperAddresses = members.filter(({ id }) => id === helper.memberId).flatMap(({ peerHosts }) => peerHosts);
    return haveCommonAddress(host.addresses, [helper.address, ...helperAddresses]);
}

function requireAddress({ host }: NodeInputs, result: ReturnType<typeof selectPeerAddress>): string {
    if (result.ok) return result.address;
    throw new RefusedError({ stage: PROBE_STAGE, host, what: result.reason, advice: "Correct `privateAddress`." });
}
