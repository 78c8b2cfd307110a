import type { HostView } from "../../adapters/host";
import { openHost } from "../../adapters/ssh/pool";
import { Deadline } from "../../basics/deadline";
import { omitUndefined } from "../../basics/omit-undefined";
import { InputError } from "../../basics/errors";
import type { Log } from "../../basics/log";
import { bestEffort } from "../../basics/best-effort";
import { withProgressLog } from "../../basics/progress";
import type { ExpectedClusterPins } from "../../cluster/same-cluster";
import type { ClusterConnection } from "../../cluster/controller";
import { connectCluster } from "../../cluster/helper";
import { attemptUnlessLost } from "../../cluster/lost-hosts";
import { discoverControllersVia } from "../../cluster/discover-controllers";
import { probeShared } from "../../cluster/shared-controller";
import type { Refusal } from "../../decide/plans/refusal";
import type { Facts } from "../../decide/tasks/facts";
import { addressesOf } from "../../model/addresses";
import type { HostFacts } from "../../model/host";
import type { ControllerAddress, NodeInputs } from "../../model/inputs";
import type { DepartingNode } from "../../model/intent";
import { parseLostHosts } from "../../model/lost-hosts";
import type { KnownNode } from "../../model/outputs";
import { withJoinVersion } from "../../model/upgrade";
import type { TrackedNode } from "../../run/in-flight";
import { withCredentials } from "../../run/permissions";
import type { Run } from "../../run/run";
import { newProgress, type Progress } from "../../stages/operation";
import type { NodeOutputs } from "../../state/outputs";
import { expectedPaths, reprobeWithActualPaths, probePaths } from "./layout";
import { shortTimeoutSeconds, logOf, openTarget } from "./target";

/**
 * Seconds to find a helper: the existing controller through which an operation accesses etcd and the Kubernetes API.
 * Each candidate may run into its own dial timeout.
 */
const FIND_HELPER_SECONDS = 120;
/** Seconds for `connectViaOtherHelper` to find another helper. */
const OTHER_HELPER_SECONDS = 30;

/** The node that an operation acts on. This object is kept across the rounds (attempts) of the reconcile loop. */
export interface Node extends TrackedNode {
    readonly run: Run;
    progress: Progress;
    /** The resource is not in the state yet. */
    readonly isNew?: true;
    /** Addresses of the controllers to try last when choosing a helper. */
    readonly avoidedHelpers: string[];
    /**
     * If true, controllers that are in the state but not in this node's inputs are contacted with the program's current
     * SSH credentials. Set after the stored credentials were rejected.
     */
    usesCurrentCredentials?: boolean;
    /** Hosts of the dead nodes whose removal this operation has attempted. */
    readonly attemptedRemovals: string[];
    /** This operation continues another one that has already changed the node in this run. */
    readonly isUnderway?: true;
    /** Repeats the checks that other operations of the run can invalidate while this node is queued. */
    recheck?: () => Refusal | undefined;
}

export type StoredNode = Node & { readonly state: NodeOutputs };

/**
 * A dead node that another node's operation removes. Its state comes from Pulumi's `diff` call or from the cluster's
 * records.
 */
export type DeadNode = Node & { readonly state: DepartingNode };

export function newNode<S extends KnownNode>(run: Run, inputs: NodeInputs, state: S): Node & { readonly state: S } {
    return {
        run,
        inputs,
        state,
        progress: newProgress(state.installedBinary),
        avoidedHelpers: [],
        attemptedRemovals: [],
    };
}

/**
 * A read uses the first controller that responds. For a change, all that respond must belong to the same cluster
 * (safety.md 1).
 */
export type SessionPurpose = "read" | "change";

/** The connections of one round: to the node's host, and to the cluster through a helper controller. */
export interface Session extends Pick<Facts, "inputs" | "state" | "isOnlyController"> {
    readonly node: Node;
    readonly run: Run;
    readonly log: Log;
    readonly target: HostView;
    readonly probe: (deadline: Deadline) => Promise<HostFacts>;
    readonly cluster: ClusterConnection;
    /** True if this run has removed the helper since the session opened. */
    readonly isHelperRemoved: () => boolean;
    readonly close: () => void;
}

interface SessionOptions {
    /** Addresses of helper candidates that turned out to be this node itself. */
    readonly ownAddresses?: readonly string[];
    readonly seconds?: number;
    /** A controller that must not be used as the helper. */
    readonly excludedHelper?: string;
    /** Starts the first probe of the host while the helper is being found. */
    readonly probesEarly?: boolean;
}

export async function openSession(node: Node, purpose: SessionPurpose, options: SessionOptions = {}): Promise<Session> {
    const { inputs, run, state } = node;
    const { ownAddresses = [], seconds = FIND_HELPER_SECONDS, excludedHelper, probesEarly = false } = options;
    const [log, target, pins] = [logOf(inputs), openTarget(node), clusterPinsOf(node)];
    const recordProbe = (facts: HostFacts): HostFacts => {
        // The host's marker file (`/etc/pulumi-mke/node.json`) may list "lost" hosts: those that were declared
        // permanently gone when the cluster was restored from a backup.
        run.unresponsiveHosts.markResponsive(inputs.host);
        run.unresponsiveHosts.declareLost(parseLostHosts(facts.marker));
        return facts;
    };
    const earlyProbe = probesEarly
        ? attemptUnlessLost(run.unresponsiveHosts, inputs.host, () => sharedProbe(node, target).then(recordProbe))
        : undefined;
    // Avoid an unhandled rejection: this promise may never be awaited if no helper is found.
    earlyProbe?.catch(() => undefined);
    let unusedEarlyProbe = earlyProbe;
    const probe = async (deadline: Deadline): Promise<HostFacts> => {
        const firstProbe = unusedEarlyProbe ?? target.probe(expectedPaths(node), deadline).then(recordProbe);
        unusedEarlyProbe = undefined;
        return reprobeWithActualPaths(target, node, await firstProbe, deadline);
    };
    const isController = inputs.role !== "worker";
    const probeOwnHost = (deadline: Deadline): Promise<HostFacts> =>
        target.probe(probePaths(inputs), deadline).then(recordProbe);
    const candidates = listHelperCandidates(node, pins.clusterId).filter(({ host }) => host !== excludedHelper);
    // If a backup was restored on this host, its marker file lists the lost controllers. Reading it avoids waiting for
    // them to time out.
    const hasUnresponsiveCandidate = candidates.some(
        ({ host }) => run.unresponsiveHosts.has(host) && !run.unresponsiveHosts.isLost(host),
    );
    if (isController && node.isNew && hasUnresponsiveCandidate)
        probeOwnHost(Deadline.afterSeconds(shortTimeoutSeconds(inputs))).catch(() => undefined);
    const request = {
        ...{
            pins,
            log,
            openHost,
            unresponsiveHosts: run.unresponsiveHosts,
            dataDir: inputs.dataDir,
            k0sPath: inputs.k0s.installPath,
        },
        candidates,
        target: inputs.host,
        targetAliases: ownAddresses,
        ...(isController && { targetAsHelper: { host: inputs.host, connection: inputs.connection } }),
        isReadOnlyCaller: purpose === "read",
        targetAddresses: async (deadline: Deadline) => addressesOf(await probeOwnHost(deadline)),
        discoverControllers: async (deadline: Deadline, onProbed: (facts: HostFacts) => void) => {
            // A worker's host cannot supply further controllers, but its marker file may record that the listed ones
            // were lost.
            if (!isController) return earlyProbe === undefined ? [] : bestEffort(earlyProbe).then(() => []);
            const facts = await (earlyProbe ?? probeOwnHost(deadline));
            onProbed(facts);
            return discoverControllersVia(target, facts, inputs.connection, deadline);
        },
    };
    const release = target.keepOpen();
    const cluster = await withProgressLog(
        log,
        "finding a helper controller",
        Deadline.afterSeconds(seconds),
        (deadline) => connectCluster(request, deadline),
    ).catch((error: unknown) => {
        release();
        throw error;
    });
    return {
        ...{ node, run, state, log, target, probe, cluster },
        inputs: withJoinVersion(inputs, cluster.helperFacts.k0sVersion),
        isOnlyController: cluster.helper.address === inputs.host,
        isHelperRemoved: run.inFlight.watchRemoval(cluster.helper.address),
        close: () => {
            release();
            cluster.close();
        },
    };
}

/** Runs a read-only action once, without the loop's retries. */
export async function withSession<T>(node: Node, action: (session: Session) => T | Promise<T>): Promise<T> {
    const session = await openSession(node, "read");
    try {
        return await action(session);
    } finally {
        session.close();
    }
}

/**
 * Concurrent reads share one probe of a controller. The shared probe may not have verified the SSH host key in this
 * node's state, so probe again if the keys differ.
 */
async function sharedProbe(node: Node, target: HostView): Promise<HostFacts> {
    const { host, connection, role } = node.inputs;
    const [paths, deadline] = [expectedPaths(node), Deadline.afterSeconds(shortTimeoutSeconds(node.inputs))];
    const probe = (): Promise<HostFacts> => target.probe(paths, deadline);
    if (role === "worker") return probe();
    const facts = await probeShared({ controller: { host, connection }, paths }, openHost, probe);
    return connection.hostKey !== undefined || [undefined, facts.hostKey].includes(node.state.hostKey)
        ? facts
        : probe();
}

/**
 * Connects through another helper after the original helper was lost, to read the operation's result or to release a
 * lock. The caller must close the connection.
 */
export async function connectViaOtherHelper(
    { inputs, run }: Pick<Node, "inputs" | "run">,
    { helper, helperFacts: { clusterId, caFingerprint } }: Pick<ClusterConnection, "helper" | "helperFacts">,
): Promise<ClusterConnection> {
    const node = newNode(run, inputs, { clusterId, caFingerprint });
    const { cluster, close } = await openSession(node, "read", {
        seconds: OTHER_HELPER_SECONDS,
        excludedHelper: helper.address,
    });
    return { ...cluster, close };
}

/**
 * The possible helpers, in order: the node's own list, then controllers known from other resources. Avoided and
 * departing controllers come last.
 */
export function listHelperCandidates(node: Node, clusterId: string | undefined): ControllerAddress[] {
    const { inputs, run, avoidedHelpers, usesCurrentCredentials = false } = node;
    const listedControllers = inputs.cluster.controllers;
    const currentConnection = usesCurrentCredentials ? listedControllers[0]?.connection : undefined;
    const unlistedControllers = run.controllers.findLinked(clusterId, [
        inputs.host,
        ...listedControllers.map(({ host }) => host),
    ]);
    const rank = ({ host }: ControllerAddress): number =>
        run.inFlight.isLeaving(host) ? 2 : Number(avoidedHelpers.includes(host));
    return [
        ...listedControllers,
        ...unlistedControllers.map((controller) => withCredentials(controller, currentConnection)),
    ].sort((a, b) => rank(a) - rank(b));
}

/**
 * The cluster ID and CA fingerprint that a helper must have. An update never moves a node to another cluster, so the
 * IDs in the state and the program must agree. If the state has an ID, the program may override the stored fingerprint,
 * as needed after a CA rotation (safety.md 1).
 */
export function clusterPinsOf({ inputs: { host, cluster }, state }: Node): ExpectedClusterPins {
    const resolvePin = (input: "id" | "caFingerprint", storedValue: string | undefined): string | undefined => {
        const inputValue = cluster[input];
        if (inputValue === undefined || storedValue === undefined || inputValue === storedValue)
            return storedValue ?? inputValue;
        if (input === "caFingerprint" && state.clusterId !== undefined) return inputValue;
        throw new InputError({
            stage: "looking for the cluster",
            host,
            what: `cluster.${input} is ${inputValue}, but this node belongs to ${storedValue}`,
            advice: "Correct the input. To move a machine to another cluster, remove the resource and add it there.",
        });
    };
    return omitUndefined({
        clusterId: resolvePin("id", state.clusterId),
        caFingerprint: resolvePin("caFingerprint", state.caFingerprint),
    });
}
