/**
 * Opens a "session": the two connections that an operation on a node needs. For example, to join worker w1, it connects
 * to w1 (the "target") over SSH, and to etcd and the Kubernetes API through an existing controller (the "helper"). The
 * reconcile loop (loop.ts) opens a new session for each attempt, or "round".
 *
 * To "probe" a host is to read its state (`HostFacts`) over SSH. That includes the marker. After a restore from a
 * backup, the marker lists the "lost" hosts, which the user declared permanently gone. Knowing them spares the run from
 * waiting for their connections to time out.
 */
import type { HostView } from "../../adapters/host";
import { Deadline } from "../../basics/deadline";
import { omitUndefined } from "../../basics/omit-undefined";
import { InputError, type MkeError } from "../../basics/errors";
import type { Log } from "../../basics/log";
import { bestEffort, reportedElsewhere } from "../../basics/best-effort";
import { withProgressLog } from "../../basics/progress";
import type { ExpectedClusterPins } from "../../cluster/same-cluster";
import type { ClusterConnection } from "../../cluster/controller";
import { connectCluster, type HelperRequest } from "../../cluster/helper";
import { failFastIfHostLost } from "../../cluster/lost-hosts";
import { discoverControllersVia } from "../../cluster/discover-controllers";
import { probeShared } from "../../cluster/shared-controller";
import type { ClusterRequest } from "../../cluster/with-cluster";
import type { Refusal } from "../../decide/plans/refusal";
import type { Facts } from "../../decide/tasks/facts";
import { readUnfinishedRecords } from "../../lock/read-locks";
import { addressesOf } from "../../model/addresses";
import type { HostFacts } from "../../model/host";
import type { ControllerAddress, NodeInputs } from "../../model/inputs";
import type { DepartingNode } from "../../model/program/intent";
import { parseLostHosts } from "../../model/recovery/lost-hosts";
import type { KnownNode } from "../../model/outputs";
import { withFollowedVersion, withJoinVersion } from "../../model/versions/upgrade";
import { isFirstInRun } from "../../run/once";
import { withCredentials } from "../../run/permissions";
import { resourceKeyOf } from "../../run/program";
import type { Run } from "../../run/run";
import { newProgress, type Progress } from "../../stages/operation";
import type { NodeOutputs } from "../../state/outputs";
import { readPreviousControllers } from "../inventory/previous-controllers";
import { loadHostKeys, pinnedOpenerOf } from "./host-keys";
import { expectedPaths, reprobeWithActualPaths, probePaths } from "./layout";
import { shortTimeoutSeconds, logOf, openTarget } from "./target";
import { retrying } from "../../basics/retry";
import { inRetryScope } from "../../basics/retry-scope";
import { type RetriedNode, retryScopeOf, retryWindowOf } from "./retry-scope";
import { isBriefOutage } from "../../cluster/no-helper";

/** Seconds to find a helper. Allows for several unreachable controllers to time out. */
const FIND_HELPER_SECONDS = 120;
/** Seconds for `connectViaOtherHelper` to find another helper. */
const OTHER_HELPER_SECONDS = 30;

/**
 * The Pulumi resource that an operation acts on, with the data that the operation keeps across rounds. This is not a
 * Kubernetes Node object.
 */
export interface ManagedNode extends RetriedNode {
    /** State shared by all operations of the current Pulumi command. */
    readonly run: Run;
    progress: Progress;
    /** The host as it was last probed. A probe can succeed although no helper is found. */
    lastProbe?: HostFacts;
    /** The operation is a removal that has begun. After a transient error, a new round finishes it. */
    isRemoving?: boolean;
    /** The resource is not in the state yet. */
    readonly isNew?: true;
    /** Addresses of the controllers to try last as the helper, for example because their k0s is too new for a join. */
    readonly avoidedHelpers: string[];
    /** The helpers whose API servers have rejected this operation's writes, and the first such error. */
    rejections?: { readonly hosts: readonly string[]; readonly error: MkeError };
    /** Addresses of the controllers that this run removes. A worker tries them after the controllers that stay. */
    departingHelpers?: readonly string[];
    /**
     * Set after a controller has rejected the SSH credentials from the Pulumi state. Controllers that this node's
     * inputs do not list are then contacted with the credentials of the first listed controller.
     */
    usesCurrentCredentials?: boolean;
    /** Hosts of the dead nodes (see `DeadNode`) that this operation has already tried to remove. */
    readonly attemptedRemovals: string[];
    /** This operation completes a join or cleans up after an earlier one, so cancellation treats the node as changed. */
    readonly isUnderway?: true;
    /** This operation has had its turn at removing the run's abandoned joins. */
    hasSettledJoins?: true;
    /** This operation has waited once for the rebuilds of the nodes that it needs. */
    hasAwaitedRebuilds?: true;
    /**
     * Checks whether the operation may still proceed after waiting in a queue. Another node may have failed meanwhile.
     */
    recheck?: () => Refusal | undefined;
}

/** A node that is already in the Pulumi state. */
export type NodeWithState = ManagedNode & { readonly state: NodeOutputs };

/**
 * A dead node that another node's operation must remove first. For example, etcd does not let c4 join while c1 is down,
 * but Pulumi would delete c1 only after creating c4. The dead node's `state` comes from Pulumi's `diff` call or from
 * annotations in the cluster.
 */
export type DeadNode = ManagedNode & { readonly state: DepartingNode };

export function newNode<S extends KnownNode>(
    run: Run,
    inputs: NodeInputs,
    state: S,
): ManagedNode & { readonly state: S } {
    return {
        run,
        inputs: withFollowedVersion(inputs),
        state,
        progress: newProgress(state.installedBinary),
        avoidedHelpers: [],
        attemptedRemovals: [],
    };
}

/**
 * For a "read" with a known cluster ID, the first usable controller becomes the helper. Otherwise, all usable
 * controllers must first be confirmed to belong to the same cluster (safety.md 1).
 */
export type SessionPurpose = "read" | "change";

/** The connections of one round: to the node's host, and to the cluster through a helper controller. */
export interface Session extends Pick<Facts, "inputs" | "state" | "isOnlyController"> {
    readonly node: ManagedNode;
    readonly run: Run;
    readonly log: Log;
    readonly target: HostView;
    /** Probes the target. With `probesEarly`, the first call reuses the probe that has already started. */
    readonly probe: (deadline: Deadline) => Promise<HostFacts>;
    readonly cluster: ClusterConnection;
    /** True if this run has removed the helper since the session opened. */
    readonly isHelperRemoved: () => boolean;
    readonly close: () => void;
}

interface SessionOptions {
    /** Addresses of helper candidates that turned out to be this node itself. */
    readonly ownAddresses?: readonly string[];
    /** The time limit for finding a helper. */
    readonly seconds?: number;
    /** A controller that must not be used as the helper. */
    readonly excludedHelper?: string;
    /** Starts the first probe of the host while the helper is being found. */
    readonly probesEarly?: boolean;
}

export async function openSession(
    node: ManagedNode,
    purpose: SessionPurpose,
    options: SessionOptions = {},
): Promise<Session> {
    const { inputs, run, state } = node;
    const { ownAddresses = [], seconds = FIND_HELPER_SECONDS, excludedHelper, probesEarly = false } = options;
    const log = logOf(inputs);
    await loadHostKeys(run, inputs.owner);
    const target = openTarget(node);
    const expectedCluster = clusterPinsOf(node);
    const { probe, earlyProbe, probeForHelperSearch } = createTargetProbes(node, target, { probesEarly });
    const isController = inputs.role !== "worker";
    const candidates = listHelperCandidates(node, expectedCluster.clusterId).filter(
        ({ host }) => host !== excludedHelper,
    );
    // A new controller resource may be taking over a host on which a backup was restored. Probe that host in the
    // background: if its marker lists an unresponsive candidate as lost, the search stops waiting for the candidate.
    const hasUnresponsiveCandidate = candidates.some(
        ({ host }) => run.unresponsiveHosts.has(host) && !run.unresponsiveHosts.isLost(host),
    );
    if (isController && node.isNew && hasUnresponsiveCandidate)
        void reportedElsewhere(probeForHelperSearch(Deadline.afterSeconds(shortTimeoutSeconds(inputs))));
    const request: HelperRequest = {
        expectedCluster,
        log: node.isRefresh === true ? withoutRepeatedLines(run, log) : log,
        openHost: pinnedOpenerOf(run),
        unresponsiveHosts: run.unresponsiveHosts,
        dataDir: inputs.dataDir,
        k0sPath: inputs.k0s.installPath,
        candidates,
        target: inputs.host,
        targetAliases: ownAddresses,
        rejectingHosts: node.rejections?.hosts ?? [],
        reachedHosts: retryWindowOf(node).reachedHosts,
        ...(isController && { targetAsHelper: { host: inputs.host, connection: inputs.connection } }),
        readUnfinishedRecords,
        readPreviousControllers: () => readPreviousControllers(run, inputs, expectedCluster.clusterId),
        isReadOnlyCaller: purpose === "read",
        targetAddresses: async (deadline: Deadline) => addressesOf(await probeForHelperSearch(deadline)),
        discoverControllers: async (deadline: Deadline, onProbed: (facts: HostFacts) => void) => {
            // A worker cannot supply further controllers. Still wait for its probe, because its marker may show that
            // the candidates are lost.
            if (!isController) return earlyProbe === undefined ? [] : bestEffort(earlyProbe).then(() => []);
            const facts = await (earlyProbe ?? probeForHelperSearch(deadline));
            onProbed(facts);
            return discoverControllersVia(target, facts, inputs.connection, deadline);
        },
    };
    const releaseTarget = target.keepOpen();
    const startedAt = performance.now();
    const cluster = await withProgressLog(
        log,
        "finding a helper controller",
        Deadline.afterSeconds(seconds),
        (deadline) => connectCluster(request, deadline),
    ).catch((error: unknown) => {
        releaseTarget();
        const clusterId = run.clusterIdOf({ ...inputs, clusterId: expectedCluster.clusterId });
        run.clusterOf(clusterId).changes.recordReading({ members: undefined, startedAt });
        throw node.rejections?.error ?? error;
    });
    node.reachedClusterId = cluster.helperControllerFacts.clusterId;
    run.reachedClusterIds.set(resourceKeyOf(inputs), node.reachedClusterId);
    retryWindowOf(node).reachedHosts.add(cluster.helperController.address);
    return {
        node,
        run,
        state,
        log,
        target,
        probe,
        cluster: { ...cluster, onRead: run.clusterOf(node.reachedClusterId).changes.recordReading },
        // A worker that requests a newer minor version than the cluster runs joins with the cluster's version first.
        inputs: withJoinVersion(inputs, cluster.helperControllerFacts.k0sVersion),
        isOnlyController: cluster.helperController.address === inputs.host,
        isHelperRemoved: run.inFlight.watchRemoval(cluster.helperController.address),
        close: () => {
            releaseTarget();
            cluster.close();
        },
    };
}

/** Every node of a refresh skips the same controllers. */
function withoutRepeatedLines(run: Run, log: Log): Log {
    return { ...log, line: (text, level) => log.line(text, isFirstInRun(run, "search", text) ? level : "debug") };
}

interface TargetProbes extends Pick<Session, "probe"> {
    /** The probe that is already running, if `probesEarly` is set. */
    readonly earlyProbe: Promise<HostFacts> | undefined;
    /** Unlike `probe`, this assumes that k0s uses the directories in the inputs. */
    readonly probeForHelperSearch: (deadline: Deadline) => Promise<HostFacts>;
}

function createTargetProbes(node: ManagedNode, target: HostView, { probesEarly }: SessionOptions): TargetProbes {
    const { inputs, run } = node;
    // Tells the run's other operations that the target responds, and which hosts its marker lists as lost.
    const recordProbe = (facts: HostFacts): HostFacts => {
        node.lastProbe = facts;
        run.unresponsiveHosts.markResponsive(inputs.host);
        run.unresponsiveHosts.declareLost(parseLostHosts(facts.marker));
        return facts;
    };
    const earlyProbe = probesEarly
        ? failFastIfHostLost(run.unresponsiveHosts, inputs.host, () => sharedProbe(node, target).then(recordProbe))
        : undefined;
    // Avoid an unhandled rejection: this promise may never be awaited if no helper is found.
    if (earlyProbe !== undefined) void reportedElsewhere(earlyProbe);
    let unusedEarlyProbe = earlyProbe;
    const probe = async (deadline: Deadline): Promise<HostFacts> => {
        const firstProbe = unusedEarlyProbe ?? target.probe(expectedPaths(node), deadline).then(recordProbe);
        unusedEarlyProbe = undefined;
        // Probes again if k0s turns out to use other directories than expected.
        return reprobeWithActualPaths(target, node, await firstProbe, deadline);
    };
    return {
        probe,
        earlyProbe,
        probeForHelperSearch: (deadline) => target.probe(probePaths(inputs), deadline).then(recordProbe),
    };
}

/** Runs a read-only action once, without the loop's rounds. */
export function withSession<T>(node: ManagedNode, action: (session: Session) => T | Promise<T>): Promise<T> {
    return inRetryScope(retryScopeOf(node), async () => {
        const options = { waits: "always", firstPause: false, mayRepeat: isBriefOutage } as const;
        const session = await retrying(() => openSession(node, "read"), options);
        try {
            return await action(session);
        } finally {
            session.close();
        }
    });
}

/** Probes the target. If the target is a controller, concurrent operations share a single probe of it. */
async function sharedProbe(node: ManagedNode, target: HostView): Promise<HostFacts> {
    const { host, connection, role } = node.inputs;
    const paths = expectedPaths(node);
    const deadline = Deadline.afterSeconds(shortTimeoutSeconds(node.inputs));
    const probe = (): Promise<HostFacts> => target.probe(paths, deadline);
    if (role === "worker") return probe();
    const facts = await probeShared({ controller: { host, connection }, paths }, pinnedOpenerOf(node.run), probe);
    // The shared probe accepts a changed SSH host key that is confirmed, even if this node is alive. If the host
    // presented a different key, probe again through `target`, which enforces the stored key.
    if (connection.hostKey !== undefined) return facts;
    const storedKey = node.state.hostKey;
    return storedKey === undefined || storedKey === facts.hostKey ? facts : probe();
}

/**
 * Connects through another controller after the connection to the helper has failed. Used to read the operation's
 * result or to release a lock. The caller must close the connection.
 */
export async function connectViaOtherHelper(
    { inputs, run }: Pick<ManagedNode, "inputs" | "run">,
    {
        helperController,
        helperControllerFacts: { clusterId, caFingerprint },
    }: Pick<ClusterConnection, "helperController" | "helperControllerFacts">,
): Promise<ClusterConnection> {
    const node = newNode(run, inputs, { clusterId, caFingerprint });
    const { cluster, close } = await openSession(node, "read", {
        seconds: OTHER_HELPER_SECONDS,
        excludedHelper: helperController.address,
    });
    return { ...cluster, close };
}

/** Describes how to read the node's cluster without a session, which would also connect to the node's host. */
export function readOnlyRequestOf(node: ManagedNode): ClusterRequest {
    const { run, inputs } = node;
    const expectedCluster = clusterPinsOf(node);
    return {
        candidates: listHelperCandidates(node, expectedCluster.clusterId),
        readPreviousControllers: () => readPreviousControllers(run, inputs, expectedCluster.clusterId),
        expectedCluster,
        openHost: pinnedOpenerOf(run),
        isReadOnlyCaller: true,
        dataDir: inputs.dataDir,
        k0sPath: inputs.k0s.installPath,
    };
}

/**
 * Lists the possible helpers in order of preference: the node's `cluster.controllers` input, then controllers known
 * from other resources. `departingHelpers` move to the end, followed by `avoidedHelpers` and the controllers whose
 * removal is running.
 */
export function listHelperCandidates(node: ManagedNode, clusterId: string | undefined): ControllerAddress[] {
    const { inputs, run, avoidedHelpers, departingHelpers = [], usesCurrentCredentials = false } = node;
    const listedControllers = inputs.cluster.controllers;
    const currentConnection = usesCurrentCredentials ? listedControllers[0]?.connection : undefined;
    const unlistedControllers = run.controllers.findLinked(clusterId, [
        inputs.host,
        ...listedControllers.map(({ host }) => host),
    ]);
    const rank = ({ host }: ControllerAddress): number => {
        if (run.inFlight.isRemovingController(host)) return 3;
        if (avoidedHelpers.includes(host)) return 2;
        return departingHelpers.includes(host) ? 1 : 0;
    };
    return [
        ...listedControllers,
        ...unlistedControllers.map((controller) => withCredentials(controller, currentConnection)),
    ].sort((a, b) => rank(a) - rank(b));
}

/**
 * Returns the "pins": the cluster ID and CA fingerprint that a helper must have (safety.md 1). Throws if the inputs
 * contradict the state, because an update never moves a node to another cluster. A new controller inherits the ID
 * from the stored controllers of its control plane.
 */
export function clusterPinsOf({ inputs, state, run }: ManagedNode): ExpectedClusterPins {
    const { host, cluster } = inputs;
    const resolvePin = (input: "id" | "caFingerprint", storedValue: string | undefined): string | undefined => {
        const inputValue = cluster[input];
        if (inputValue === undefined || storedValue === undefined || inputValue === storedValue)
            return storedValue ?? inputValue;
        // Accept a new fingerprint, as needed after a CA rotation. The stored ID still identifies the cluster.
        if (input === "caFingerprint" && state.clusterId !== undefined) return inputValue;
        throw new InputError({
            stage: "looking for the cluster",
            host,
            what: `cluster.${input} is ${inputValue}, but this node belongs to ${storedValue}`,
            advice: "Correct the input. To move a machine to another cluster, remove the resource and add it there.",
        });
    };
    return omitUndefined({
        clusterId:
            resolvePin("id", state.clusterId) ?? run.storedClusterIds.get(run.program.lifecycleOf(inputs).component),
        caFingerprint: resolvePin("caFingerprint", state.caFingerprint),
    });
}
