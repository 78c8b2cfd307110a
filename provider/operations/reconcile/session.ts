import type { HostView } from "../../adapters/host";
import { openHost } from "../../adapters/ssh/pool";
import { Deadline } from "../../basics/deadline";
import { defined } from "../../basics/defined";
import { InputError } from "../../basics/errors";
import type { Log } from "../../basics/log";
import { optional } from "../../basics/optional";
import { tellingProgress } from "../../basics/progress";
import type { Pins } from "../../cluster/agreement";
import type { ClusterConnection } from "../../cluster/controller";
import { connectCluster } from "../../cluster/helper";
import { unlessLost } from "../../cluster/lost-hosts";
import { controllersNamedBy } from "../../cluster/named-controllers";
import { glanceAt } from "../../cluster/shared-controller";
import type { Refusal } from "../../decide/plans/refusal";
import type { Facts } from "../../decide/tasks/facts";
import { addressesOf } from "../../model/addresses";
import type { HostFacts } from "../../model/host";
import type { ControllerAddress, NodeInputs } from "../../model/inputs";
import type { DepartingNode } from "../../model/intent";
import { lostHostsIn } from "../../model/lost-hosts";
import type { KnownNode } from "../../model/outputs";
import { withJoinVersion } from "../../model/upgrade";
import type { TrackedNode } from "../../run/in-flight";
import { withLogin } from "../../run/permissions";
import type { Run } from "../../run/run";
import { newProgress, type Progress } from "../../stages/operation";
import type { NodeOutputs } from "../../state/outputs";
import { expectedPaths, followLayout, probePaths } from "./layout";
import { briefSeconds, logOf, openTarget } from "./target";

/** Seconds to find a helper among all candidates, each of which may run into its own dial timeout. */
const HELPER_SECONDS = 120;
/** Seconds to find another helper for what remains after the last stage. */
const ELSEWHERE_SECONDS = 30;

/** The subject of one operation, across all its rounds. */
export interface Node extends TrackedNode {
    readonly run: Run;
    progress: Progress;
    /** The resource is not in the state yet. */
    readonly isNew?: true;
    /** Controllers to try last as its helper. */
    readonly avoidedHelpers: string[];
    /** Controllers that only the state lists are tried with the program's current credentials. */
    usesCurrentLogin?: boolean;
    /** Hosts of the dead nodes whose removal this operation has attempted. */
    readonly removedFirst: string[];
    /** It continues an operation that has changed the node in this run. */
    readonly isUnderway?: true;
    /** Repeats the part of its plan that the run's other operations can invalidate while it queues. */
    recheck?: () => Refusal | undefined;
}

export type StoredNode = Node & { readonly state: NodeOutputs };

/** A dead node that another operation removes. Its state is what the cluster or the engine has shown. */
export type DeadNode = Node & { readonly state: DepartingNode };

export function newNode<S extends KnownNode>(run: Run, inputs: NodeInputs, state: S): Node & { readonly state: S } {
    return { run, inputs, state, progress: newProgress(state.installedBinary), avoidedHelpers: [], removedFirst: [] };
}

/** A read accepts the first controller that responds. Before a change, all that respond must agree (safety.md 1). */
export type Purpose = "read" | "change";

/** The connections of one round: to the node's host, and to the cluster through a helper controller. */
export interface Session extends Pick<Facts, "inputs" | "state" | "isAlone"> {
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
    /** Addresses under which the node was found among the controllers. */
    readonly ownAddresses?: readonly string[];
    readonly seconds?: number;
    /** A controller that is not asked. */
    readonly without?: string;
    /** Starts the first probe of the host while the helper is being found. */
    readonly probesEarly?: boolean;
}

export async function openSession(node: Node, purpose: Purpose, options: SessionOptions = {}): Promise<Session> {
    const { inputs, run, state } = node;
    const { ownAddresses = [], seconds = HELPER_SECONDS, without, probesEarly = false } = options;
    const [log, target, pins] = [logOf(inputs), openTarget(node), pinsOf(node)];
    const noted = (facts: HostFacts): HostFacts => {
        run.silent.delete(inputs.host);
        run.silent.declareLost(lostHostsIn(facts.marker));
        return facts;
    };
    const glance = probesEarly
        ? unlessLost(run.silent, inputs.host, () => sharedProbe(node, target).then(noted))
        : undefined;
    // Its failure is of no interest if no helper is found.
    glance?.catch(() => undefined);
    let early = glance;
    const probe = async (deadline: Deadline): Promise<HostFacts> => {
        const first = early ?? target.probe(expectedPaths(node), deadline).then(noted);
        early = undefined;
        return followLayout(target, node, await first, deadline);
    };
    const isController = inputs.role !== "worker";
    const probeOwn = (deadline: Deadline): Promise<HostFacts> => target.probe(probePaths(inputs), deadline).then(noted);
    const candidates = candidatesFor(node, pins.clusterId).filter(({ host }) => host !== without);
    // A new controller may be a restored one, whose marker spares the wait for its predecessors.
    const hasSilent = candidates.some(({ host }) => run.silent.has(host) && !run.silent.isLost(host));
    if (isController && node.isNew && hasSilent)
        probeOwn(Deadline.afterSeconds(briefSeconds(inputs))).catch(() => undefined);
    const request = {
        ...{ pins, log, openHost, silent: run.silent, dataDir: inputs.dataDir, k0sPath: inputs.k0s.installPath },
        candidates,
        target: inputs.host,
        itself: ownAddresses,
        ...(isController && { alone: { host: inputs.host, connection: inputs.connection } }),
        onlyToRead: purpose === "read",
        targetAddresses: async (deadline: Deadline) => addressesOf(await probeOwn(deadline)),
        lastResort: async (deadline: Deadline, onProbed: (facts: HostFacts) => void) => {
            // A worker names no controllers, but its marker may explain their silence.
            if (!isController) return glance === undefined ? [] : optional(glance).then(() => []);
            const facts = await (glance ?? probeOwn(deadline));
            onProbed(facts);
            return controllersNamedBy(target, facts, inputs.connection, deadline);
        },
    };
    const release = target.keep();
    const cluster = await tellingProgress(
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
        isAlone: cluster.helper.address === inputs.host,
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

/** Concurrent reads share one probe of a controller. Those that only need a helper do not check the host key in the state. */
async function sharedProbe(node: Node, target: HostView): Promise<HostFacts> {
    const { host, connection, role } = node.inputs;
    const [paths, deadline] = [expectedPaths(node), Deadline.afterSeconds(briefSeconds(node.inputs))];
    const probe = (): Promise<HostFacts> => target.probe(paths, deadline);
    if (role === "worker") return probe();
    const facts = await glanceAt({ controller: { host, connection }, paths }, openHost, probe);
    return connection.hostKey !== undefined || [undefined, facts.hostKey].includes(node.state.hostKey)
        ? facts
        : probe();
}

/** Connects through another helper, to read the result or release a lock after the first was lost. Close it after use. */
export async function clusterElsewhere(
    { inputs, run }: Pick<Node, "inputs" | "run">,
    { helper, helperFacts: { clusterId, caFingerprint } }: Pick<ClusterConnection, "helper" | "helperFacts">,
): Promise<ClusterConnection> {
    const node = newNode(run, inputs, { clusterId, caFingerprint });
    const { cluster, close } = await openSession(node, "read", { seconds: ELSEWHERE_SECONDS, without: helper.address });
    return { ...cluster, close };
}

/** First the program's list, then the controllers that other resources name for the cluster, and last those that are leaving. */
export function candidatesFor(node: Node, clusterId: string | undefined): ControllerAddress[] {
    const { inputs, run, avoidedHelpers, usesCurrentLogin = false } = node;
    const listed = inputs.cluster.controllers;
    const current = usesCurrentLogin ? listed[0]?.connection : undefined;
    const unlisted = run.controllers.of(clusterId, [inputs.host, ...listed.map(({ host }) => host)]);
    const rank = ({ host }: ControllerAddress): number =>
        run.inFlight.isLeaving(host) ? 2 : Number(avoidedHelpers.includes(host));
    return [...listed, ...unlisted.map((one) => withLogin(one, current))].sort((a, b) => rank(a) - rank(b));
}

/**
 * An update never moves a node to another cluster, so the IDs in the state and in the program must agree. For that ID, the program may
 * pin a CA that has replaced the stored one (safety.md 1).
 */
export function pinsOf({ inputs: { host, cluster }, state }: Node): Pins {
    const agreed = (input: "id" | "caFingerprint", stored: string | undefined): string | undefined => {
        const given = cluster[input];
        if (given === undefined || stored === undefined || given === stored) return stored ?? given;
        if (input === "caFingerprint" && state.clusterId !== undefined) return given;
        throw new InputError({
            stage: "looking for the cluster",
            host,
            what: `cluster.${input} is ${given}, but this node belongs to ${stored}`,
            advice: "Correct the input. To move a machine to another cluster, remove the resource and add it there.",
        });
    };
    return defined({
        clusterId: agreed("id", state.clusterId),
        caFingerprint: agreed("caFingerprint", state.caFingerprint),
    });
}
