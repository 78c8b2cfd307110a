/**
 * Reads everything that is needed to plan an operation on a node, so that the planning code needs no I/O.
 * - A `Situation` is the observed state of the node's host and of the cluster.
 * - `Facts` adds the resource's inputs and state, and what the other operations of this Pulumi run have done.
 *
 * The host is probed over SSH. The cluster is read through the "helper", a running controller. The helper must be a
 * different machine from the node, unless the node is the only controller.
 */
import { cacheUnlessRejected } from "../../basics/best-effort";
import { apiAccessOf, externalHostOf, externalServerOf } from "../../adapters/k0s/api-address";
import { listCertifiedNames, readFormerAddresses } from "../../adapters/k0s/former-addresses";
import { openHost } from "../../adapters/ssh/pool";
import { Deadline } from "../../basics/deadline";
import { omitUndefined } from "../../basics/omit-undefined";
import { ConnectionError, isFailure, type MkeError, NO_ACCESS, reasonOf, RefusedError } from "../../basics/errors";
import { readCluster } from "../../cluster/cluster-view";
import { withHeartbeatOf } from "../../cluster/heartbeats";
import { readCachedCluster } from "../../cluster/snapshot-cache";
import { addressOfExistingNode } from "../../decide/host/known-address";
import { nodeNameOf, type selectPeerAddress } from "../../decide/host/names";
import type { TargetEtcd, UnresponsiveEtcd } from "../../decide/plans/plan-types";
import { assessLiveness } from "../../decide/dead-nodes/liveness";
import { findNodeAndMember } from "../../decide/dead-nodes/dead-nodes";
import { isOtherMachine } from "../../decide/identity/identity";
import { recognizeMachine, withCurrentMachineId } from "../../decide/identity/new-machine-id";
import type { Facts, Situation } from "../../decide/tasks/facts";
import { findEffects, recordsOf } from "../../effects";
import type { HeldLock } from "../../lock";
import { parseAllRecords } from "../../lock/records";
import { haveCommonAddress } from "../../model/addresses";
import { type OpenEffect, isEffectOn } from "../../model/effects";
import { type RawObject, stringify } from "../../model/raw-object";
import type { ClusterFacts } from "../../model/cluster";
import { nodeIps } from "../../model/machine/flags";
import type { HostFacts, OperationRecord } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import type { Action } from "../../run/in-flight";
import type { Run } from "../../run/run";
import { findOriginalOf } from "../moved-host";
import { withActualValues } from "./actual-values";
import { withResolvedServers } from "./api-servers";
import { withGhosts } from "./ghosts";
import { expectsNewMachine } from "./host-keys";
import { reprobeWithMkePaths, probePaths } from "./layout";
import { queryTargetEtcd, probeTargetEtcd } from "./probe-etcd";
import { READ_CLUSTER_SECONDS, type ProbeResult, probeHost, probePossiblyDeadHost } from "./probe-host";
import { detectReplacedMachines, withWorkerApiServers } from "./probe-other-hosts";
import { withRepairObstacles } from "./repair-obstacles";
import { OwnHelperError } from "./retry-policy";
import type { Session } from "./session";
import { shortTimeoutSeconds, PROBE_STAGE } from "./target";
import { mayNeedOtherNodes } from "../../decide/dead-nodes/wiped-nodes";
import { withWipedNodes } from "./wiped-nodes";
import { withWorkerGroup } from "./worker-group";

/**
 * An operation saves a record of its progress in the Lease that backs its lock, so that a later run can resume it.
 * These fields supply that record to `gatherFacts`.
 */
export interface ProgressSource {
    /** Passed by a caller that holds the lock. The records are taken from the lock's Lease. */
    readonly held?: HeldLock;
    /** Passed by a caller that does not hold the lock, and has read the record from the Lease itself. */
    readonly record?: OperationRecord | undefined;
}

/**
 * Gathers uncached facts for a change. Under the lock, a controller counts as healthy only if its API server returns
 * the lock's current Lease, which proves that it serves this cluster's data (safety.md 9).
 */
export async function gatherFacts(
    session: Session,
    action: Action,
    { held, record }: ProgressSource = {},
): Promise<Facts> {
    const situation = await gatherFreshSituation(session, action, held);
    const needsEffects = action !== "add" && action !== "remove";
    const nodes = situation.cluster.nodes.filter(({ name }) => name === situation.nodeName);
    const observed = needsEffects ? await withEffects(session, situation, { ...situation.cluster, nodes }) : situation;
    const facts = await withRepairObstacles(session, buildFacts(session, observed));
    // `record` is the unfinished operation to consider for this node. `records` also includes those of other nodes.
    if (held !== undefined) return { ...facts, record: held.unfinishedOperation, records: parseAllRecords(held.lease) };
    // Until it holds the lock, an add plans from the host and the cluster alone, and ignores its saved progress.
    return { ...facts, record: action === "add" ? undefined : record, records: [record ?? []].flat() };
}

async function gatherFreshSituation(session: Session, action: Action, held: HeldLock | undefined): Promise<Situation> {
    const nodeName = session.state.nodeName ?? session.inputs.nodeName;
    const deadline = Deadline.afterSeconds(READ_CLUSTER_SECONDS);
    const options = omitUndefined({ lease: held?.lease, subject: { nodeName, host: session.inputs.host } });
    // If the node is a controller, planning needs more than the cluster's own report:
    // - the IP addresses behind the API server URLs that workers use;
    // - for a removal, the API server that each kubelet actually uses, because a worker may depend on this controller;
    // - otherwise, the broken nodes that can never recover because their hosts were erased or replaced.
    const pendingCluster = readCluster(session.cluster, options, deadline)
        .then((facts) => withResolvedServers(session, facts, deadline))
        .then((facts) =>
            action === "remove" ? withWorkerApiServers(session, facts) : detectReplacedMachines(session, facts),
        );
    const situation = await gatherSituation(session, action, pendingCluster, () =>
        probePossiblyDeadHost(session, action, pendingCluster),
    );
    // A new node's name is known only after the probe. If a Node has that name, its heartbeat is needed too.
    return {
        ...situation,
        cluster: await withHeartbeatOf(session.cluster.kube, situation.cluster, situation.nodeName),
    };
}

/** Facts for a refresh or a dry run, in which many nodes share one view of the cluster. */
export async function gatherSharedFacts(session: Session, action?: Action): Promise<Facts> {
    const { inputs } = session;
    const pendingCluster = readCachedCluster(session.cluster, Deadline.afterSeconds(READ_CLUSTER_SECONDS));
    const pendingEtcdQuery = inputs.role === "worker" ? undefined : queryTargetEtcd(session);
    // Treat a host that hangs after the SSH login as unreachable. That is safe here, because these facts never lead to
    // a change.
    const probe = (): Promise<ProbeResult> =>
        probeHost(session, shortTimeoutSeconds(inputs)).catch((error: unknown) => {
            if (isFailure(error, "timeout")) return { failure: new ConnectionError(error.details) };
            throw error;
        });
    const situation = await gatherSituation(session, action, pendingCluster, probe, pendingEtcdQuery);
    const facts = buildFacts(session, await withEffects(session, situation, await pendingCluster));
    return withRepairObstacles(session, facts);
}

/** The nodes of a refresh share one snapshot, and so one search for effects. */
const effectsBySnapshot = new WeakMap<ClusterFacts, Promise<OpenEffect[]>>();

async function withEffects(
    { cluster, inputs }: Session,
    situation: Situation,
    snapshot: ClusterFacts,
): Promise<Situation> {
    const effects = cacheUnlessRejected(effectsBySnapshot, snapshot, () =>
        findEffects(recordsOf(cluster.kube, snapshot)),
    );
    const node = { ...situation, role: inputs.role };
    return { ...situation, effects: (await effects).filter((effect) => isEffectOn(node, effect)) };
}

/**
 * Combines the probed host and cluster with facts about the program and the run's other operations. `Facts` and
 * `RunFacts` describe each field.
 */
export function buildFacts(
    { node, run, inputs, state, isOnlyController, cluster: { config } }: Session,
    situation: Situation,
): Facts {
    const { clusterId } = situation.cluster.helperController;
    return {
        ...situation,
        inputs,
        state: withCurrentMachineId(state, situation.host, situation.cluster),
        isOnlyController,
        // The inputs as the program specifies them. `inputs` has the k0s version that a join would install instead.
        requested: node.inputs,
        isNew: node.isNew,
        record: undefined,
        records: [],
        api: {
            apiAccess: apiAccessOf(config),
            apiAddresses: {
                external: externalServerOf(config),
                former: readFormerAddresses(config),
                certified: listCertifiedNames(config),
            },
            ...omitUndefined({ externalAddress: externalHostOf(config) }),
        },
        run: {
            ...run.outputs.announcedFor(state.token),
            // The predecessor is the node that this node replaces.
            hasRemovedPredecessor: run.replacementTurns.hasRemoved(inputs),
            // Another machine that is joining with the same machine ID, such as a cloned VM.
            cloneAddress: situation.host && run.inFlight.findCloneAddress(situation.host),
            // Each create generates a random token that marks the node as owned by the resource.
            tokens: run.tokens,
            // What the run knows about the nodes that it removes.
            departures: run.departures(clusterId),
            mayStrandWorkers: allowsStrandedWorkers(run.program.checkedInputs(), inputs),
            declaredDrain: run.program.declarationOf(inputs)?.drain,
            inProgress: run.rolloutOf(clusterId).listChangingNodes(),
            // A "turn" is one node's part of a rolling change. After a node fails, further turns are blocked, so that
            // no other healthy node is taken out of service.
            rolloutFailedNode: run.failures.findBlockingNode(clusterId, "turns"),
            replacedWorkers: replacedWorkerNames(run, clusterId),
            attemptedRemovals: node.attemptedRemovals,
        },
    };
}

/** The workers that Pulumi deletes once their replacements have joined. */
function replacedWorkerNames(run: Run, clusterId: string): string[] {
    return run.program.replacements
        .listConfirmed()
        .filter(({ old, deletesFirst }) => old.role === "worker" && old.clusterId === clusterId && !deletesFirst)
        .map(({ old }) => old.nodeName);
}

/**
 * True if any node in `cluster.controllers` sets `allowStrandedWorkers`. A worker is stranded if the only API server
 * that it uses is removed. `declaredInputs` holds the inputs of the program's nodes.
 */
function allowsStrandedWorkers(declaredInputs: readonly RawObject[], { cluster }: NodeInputs): boolean {
    const hosts = declaredInputs
        .filter((node) => node["allowStrandedWorkers"] === true)
        .map(({ host }) => stringify(host));
    return cluster.controllers.some(({ host }) => haveCommonAddress([host], hosts));
}

/**
 * Probes the host while the cluster is being read. `pendingEtcdQuery` is a query of the host's own etcd, if already
 * sent.
 */
async function gatherSituation(
    session: Session,
    action: Action | undefined,
    pendingCluster: Promise<ClusterFacts>,
    probe: () => Promise<ProbeResult>,
    pendingEtcdQuery?: Promise<TargetEtcd | UnresponsiveEtcd>,
): Promise<Situation> {
    const { inputs, state, target, run } = session;
    const needsOtherNodes =
        action === "add" || action === "remove" || mayNeedOtherNodes(run.outputs.announced.get(state.token));
    const [firstProbe, cluster] = await Promise.all([
        probe(),
        pendingCluster
            .then((facts) => withWorkerGroup(session, facts))
            .then((facts) => (needsOtherNodes ? withWipedNodes(session, facts) : facts)),
    ]);
    // A probe fails either because the host is unreachable or because its SSH host key has changed. A changed key may
    // mean that a new machine has the address.
    const acceptsNewHostKey =
        "failure" in firstProbe &&
        isFailure(firstProbe.failure, "host-key") &&
        (await shouldAcceptNewHostKey(session, action, cluster));
    if (acceptsNewHostKey) {
        session.log.line("the SSH host key has changed: treating the host as a different machine");
        target.forgetHostKey();
    }
    const probeResult = acceptsNewHostKey ? await probe() : firstProbe;
    if ("failure" in probeResult) return situationWithoutHost(session, probeResult.failure, cluster);
    const host = recognizeMachine(probeResult.host, state, cluster);
    if (!session.isOnlyController && isHelperItself(host, cluster))
        throw new OwnHelperError(host.address, cluster.helperController.address);
    // The host may have been renamed or replaced. The node is still the one in the state.
    const nodeName = state.nodeName ?? nodeNameOf(host, inputs);
    const situation = {
        // A new node uses the directories that MKE configures, so a host without k0s is probed again at those paths.
        host: action === "add" ? await reprobeWithMkePaths(target, { ...session, clusterFacts: cluster }, host) : host,
        cluster,
        nodeName,
        peerAddress: requireAddress(inputs, addressOfExistingNode(host, inputs, { ...state, nodeName }, cluster)),
        targetEtcd: await probeTargetEtcd(session, host, pendingEtcdQuery),
        originalAddress: action === "add" ? await findOriginalOf(run, host) : undefined,
    };
    return withGhosts(session, action === "remove" ? situation : await withActualValues(session, situation));
}

/**
 * Whether to accept an SSH host key that differs from the key in the state (safety.md 4). A key that the program sets
 * in `connection.hostKey` is never overridden. Otherwise the user must expect a new machine, and one of these must hold:
 * - The cluster reports the node as dead.
 * - The node is being removed, and a different machine now has its address. The removal does not touch that machine.
 */
async function shouldAcceptNewHostKey(
    session: Session,
    action: Action | undefined,
    cluster: ClusterFacts,
): Promise<boolean> {
    const { inputs, state } = session;
    if (inputs.connection.hostKey !== undefined) return false;
    const isConfirmed =
        inputs.onUnreachable === "remove-from-cluster" || expectsNewMachine(session.run, { ...inputs, ...state });
    if (!isConfirmed) return false;
    // Find the etcd member by ID, because an interrupted rebuild may have given its address to another member.
    if (assessLiveness(findNodeAndMember(state, cluster), cluster).livenessState === "dead") return true;
    if (action !== "remove") return false;
    // Connect without the stored host key, only to find out which machine has the address.
    const unpinnedHost = openHost(inputs.host, inputs.connection);
    const probe = (deadline: Deadline): Promise<HostFacts> => unpinnedHost.probe(probePaths(inputs), deadline);
    const probeResult = await probeHost({ ...session, probe }, inputs.timeouts.connect);
    return "host" in probeResult && isOtherMachine(probeResult.host, state);
}

/**
 * The facts for a host that could not be probed. Throws if the node's name is unknown, because nothing can be planned
 * without it.
 */
function situationWithoutHost({ inputs, state }: Session, failure: MkeError, cluster: ClusterFacts): Situation {
    const nodeName = state.nodeName ?? inputs.nodeName;
    // A retry only switches to another controller, which would not make this host respond.
    if (nodeName === undefined)
        throw isFailure(failure, "host-key") ? failure : new ConnectionError({ ...failure.details, kind: "no-access" });
    return {
        host: undefined,
        unreachableReason: reasonOf(failure),
        hasHostKeyMismatch: isFailure(failure, "host-key"),
        loginRejected: isFailure(failure, NO_ACCESS),
        cluster,
        nodeName,
        peerAddress: state.peerAddress ?? nodeIps(inputs)[0] ?? inputs.host,
    };
}

/** True if the node's host and the helper are the same machine, possibly listed under different addresses. */
function isHelperItself(host: HostFacts, { helperController, members }: ClusterFacts): boolean {
    const helperAddresses = members
        .filter(({ id }) => id === helperController.memberId)
        .flatMap(({ peerHosts }) => peerHosts);
    return haveCommonAddress(host.addresses, [helperController.address, ...helperAddresses]);
}

function requireAddress({ host }: NodeInputs, result: ReturnType<typeof selectPeerAddress>): string {
    if (result.ok) return result.address;
    throw new RefusedError({
        stage: PROBE_STAGE,
        source: "probe",
        host,
        what: result.reason,
        advice: "Correct `privateAddress`.",
    });
}
