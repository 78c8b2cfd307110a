/**
 * Gathers the facts that planning needs: the state of the node's host, of the cluster, and of this run's other
 * operations.
 */
import { apiAccessOf, externalHostOf } from "../../adapters/k0s/api-address";
import { openHost } from "../../adapters/ssh/pool";
import { Deadline } from "../../basics/deadline";
import { defined } from "../../basics/defined";
import { ConnectionError, reasonOf, RefusedError, TimeoutError } from "../../basics/errors";
import { readCluster } from "../../cluster/cluster-view";
import { readShared } from "../../cluster/shared-view";
import { addressOfExistingNode } from "../../decide/host/known-address";
import { nodeNameOf, type peerAddressOf } from "../../decide/host/names";
import type { UnresponsiveEtcd, TargetEtcd } from "../../decide/plans/plan";
import { livenessOfStoredMachine } from "../../decide/state/alive";
import { findNodeAndMember } from "../../decide/state/dead";
import { isOtherMachine } from "../../decide/state/identity";
import type { Facts, Situation } from "../../decide/tasks/facts";
import type { HeldLock } from "../../lock";
import { recordsIn } from "../../lock/records";
import { shareAddress } from "../../model/addresses";
import { type Bag, textOf } from "../../model/bag";
import type { ClusterFacts } from "../../model/cluster";
import { nodeIps } from "../../model/flags";
import type { HostFacts, OperationRecord } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import type { Action } from "../../run/in-flight";
import { withResolvedServers } from "./api-servers";
import { followMkeLayout, probePaths } from "./layout";
import { askTargetEtcd, targetEtcdOf } from "./probe-etcd";
import { CLUSTER_SECONDS, type Probed, probeHost, probeUnlessDead } from "./probe-host";
import { withReplacedHosts, withWorkerServers } from "./probe-others";
import { OwnHelperError } from "./retry-policy";
import type { Session } from "./session";
import { briefSeconds, isUnreachable, PROBE_STAGE } from "./target";

/**
 * `held` is the lock, once it is taken. Before that, `record` is the progress that an interrupted operation saved in
 * the lock's Lease.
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
    const deadline = Deadline.afterSeconds(CLUSTER_SECONDS);
    const cluster = readCluster(session.cluster, defined({ lease: held?.lease }), deadline)
        .then((facts) => withResolvedServers(session, facts, deadline))
        .then((facts) => (action === "remove" ? withWorkerServers : withReplacedHosts)(session, facts));
    const situation = await situationOf(session, action, cluster, () => probeUnlessDead(session, action, cluster));
    const facts = factsOf(session, situation);
    if (held !== undefined) return { ...facts, record: held.found, records: recordsIn(held.lease) };
    // Until it holds the lock, an add plans from the host and the cluster alone, and ignores its saved progress.
    return { ...facts, record: action === "add" ? undefined : record, records: [record ?? []].flat() };
}

/** Facts for a refresh or a dry run, in which many nodes share one view of the cluster. */
export async function gatherSharedFacts(session: Session, action?: Action): Promise<Facts> {
    const { inputs } = session;
    const cluster = readShared(session.cluster, Deadline.afterSeconds(CLUSTER_SECONDS));
    const etcd = inputs.role === "worker" ? undefined : askTargetEtcd(session);
    // Treat a host that hangs after the SSH login as unreachable. That is safe here, because these facts never lead to
    // a change.
    const probe = (): Promise<Probed> =>
        probeHost(session, briefSeconds(inputs)).catch((error: unknown) => {
            if (error instanceof TimeoutError) return { failure: new ConnectionError(error.details) };
            throw error;
        });
    return factsOf(session, await situationOf(session, action, cluster, probe, etcd));
}

/** Combines the probed host and cluster with facts about the program and the run's other operations. */
export function factsOf(
    { node, run, inputs, state, isAlone, cluster: { config } }: Session,
    situation: Situation,
): Facts {
    const { clusterId } = situation.cluster.helper;
    return {
        ...{
            ...situation,
            inputs,
            state,
            isAlone,
            requested: node.inputs,
            isNew: node.isNew,
            record: undefined,
            records: [],
        },
        api: { apiAccess: apiAccessOf(config), ...defined({ externalAddress: externalHostOf(config) }) },
        run: {
            // A "turn" is one node's part of a rollout, until it or its replacement is back in service.
            hasRemovedPredecessor: run.turns.hasRemoved(inputs),
            clone: situation.host && run.inFlight.cloneOf(situation.host),
            tokens: run.tokens,
            departures: run.departures(clusterId),
            mayStrandWorkers: allowsStranding(run.program.checkedInputs(), inputs),
            inProgress: run.rolloutOf(clusterId).inProgress(),
            // The node whose failure forbids further turns, so that no other healthy node is taken out of service.
            stoppedAt: run.failures.stoppedBy(clusterId, "turns"),
            replacedWorkers: run.program.replacements
                .confirmed()
                .filter(
                    ({ old, deletesFirst }) => old.role === "worker" && old.clusterId === clusterId && !deletesFirst,
                )
                .map(({ old }) => old.nodeName),
            removedFirst: node.removedFirst,
        },
    };
}

function allowsStranding(program: readonly Bag[], { cluster }: NodeInputs): boolean {
    const hosts = program.filter((node) => node["allowStrandedWorkers"] === true).map(({ host }) => textOf(host));
    return cluster.controllers.some(({ host }) => shareAddress([host], hosts));
}

async function situationOf(
    session: Session,
    action: Action | undefined,
    view: Promise<ClusterFacts>,
    probe: () => Promise<Probed>,
    etcd?: Promise<TargetEtcd | UnresponsiveEtcd>,
): Promise<Situation> {
    const { inputs, state, target } = session;
    const [first, cluster] = await Promise.all([probe(), view]);
    const isReplaced =
        "failure" in first && !isUnreachable(first.failure) && (await mayHaveNewKey(session, action, cluster));
    if (isReplaced) {
        session.log.line("the SSH host key has changed: treating the host as a different machine");
        target.forgetKey();
    }
    const probed = isReplaced ? await probe() : first;
    if ("failure" in probed) return withoutHost(session, probed.failure, cluster);
    const { host } = probed;
    if (!session.isAlone && isHelperItself(host, cluster))
        throw new OwnHelperError(host.address, cluster.helper.address);
    // The host may have been renamed or replaced. The node is still the one in the state.
    const nodeName = state.nodeName ?? nodeNameOf(host, inputs);
    return {
        host: action === "add" ? await followMkeLayout(target, { ...session, clusterFacts: cluster }, host) : host,
        cluster,
        nodeName,
        peerAddress: requireAddress(inputs, addressOfExistingNode(host, inputs, { ...state, nodeName }, cluster)),
        targetEtcd: await targetEtcdOf(session, host, etcd),
    };
}

/**
 * Whether to accept an SSH host key that differs from the one in the state. It is accepted if the cluster reports the
 * node as dead. A removal also accepts it if a different machine has the address, and does not touch that machine
 * (safety.md 4).
 */
async function mayHaveNewKey(session: Session, action: Action | undefined, cluster: ClusterFacts): Promise<boolean> {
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
    const anyKey = openHost(inputs.host, inputs.connection);
    const probe = (deadline: Deadline): Promise<HostFacts> => anyKey.probe(probePaths(inputs), deadline);
    const probed = await probeHost({ ...session, probe }, inputs.timeouts.connect);
    return "host" in probed && isOtherMachine(probed.host, state);
}

/**
 * The facts for a host that could not be probed. Throws if the node's name is unknown, because nothing can be planned
 * without it.
 */
function withoutHost({ inputs, state }: Session, failure: ConnectionError, cluster: ClusterFacts): Situation {
    const nodeName = state.nodeName ?? inputs.nodeName;
    // Not retryable: a retry only switches to another controller, which would not make this host respond.
    if (nodeName === undefined)
        throw isUnreachable(failure) ? new ConnectionError({ ...failure.details, retryable: false }) : failure;
    return {
        host: undefined,
        unreachable: reasonOf(failure),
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
    return shareAddress(host.addresses, [helper.address, ...helperAddresses]);
}

function requireAddress({ host }: NodeInputs, found: ReturnType<typeof peerAddressOf>): string {
    if (found.ok) return found.address;
    throw new RefusedError({ stage: PROBE_STAGE, host, what: found.why, advice: "Correct `privateAddress`." });
}
