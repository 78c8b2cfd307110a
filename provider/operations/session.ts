import { addressesOf } from "../model/addresses";
import { openHost } from "../adapters/ssh/pool";
import type { HostView } from "../adapters/host";
import { Deadline } from "../basics/deadline";
import { defined } from "../basics/defined";
import { ConnectionError, HostKeyError, InputError } from "../basics/errors";
import { type ClusterConnection, connectCluster } from "../cluster/helper";
import { controllersNamedBy } from "../cluster/named-controllers";
import { glanceAt } from "../cluster/shared-controller";
import type { HostFacts } from "../model/host";
import type { ControllerAddress, NodeInputs } from "../model/inputs";
import { type Log, prefixedLog } from "../basics/log";
import { tellingProgress } from "../basics/progress";
import type { DepartingNode } from "../model/intent";
import { withLogin } from "../run/permissions";
import type { TrackedNode } from "../run/in-flight";
import type { Run } from "../run/run";
import type { Progress } from "../stages/operation";
import { resourceName } from "../state/outputs";
import { expectedPaths, followLayout, type KnownLayout, probePaths } from "./layout";
import { withJoinVersion } from "../model/upgrade";

/** The subject of one operation. */
export interface Node extends TrackedNode {
    readonly run: Run;
    progress: Progress;
    /** Controllers to try last as its helper. */
    avoidedHelpers?: readonly string[];
    /** Controllers that only the state lists are tried with the program's current credentials. */
    usesCurrentLogin?: boolean;
    /** Hosts of the dead nodes whose removal this operation has attempted. */
    removedFirst?: readonly string[];
}

/** A dead node that another operation removes, identified by what the cluster or the state records. */
export type DeadNode = Node & { readonly identity: DepartingNode };

/** Who looks for a controller. */
type Asker = Pick<Node, "inputs" | "run" | "state" | "avoidedHelpers" | "usesCurrentLogin">;

/** A look is content with one controller's word; before a change all that answer must agree (safety.md 1). */
export type Purpose = "read" | "change";

/** One operation's way to a host and to the cluster behind a helper. */
export interface Session {
    readonly run: Run;
    /** With the k0s that a join would install. It differs from `requested` while an upgrade is pending. */
    readonly inputs: NodeInputs;
    readonly requested: NodeInputs;
    readonly log: Log;
    readonly target: HostView;
    /** Looks at the target. For a refresh, the first answer is that of a look which began while a controller was looked for. */
    readonly probe: (deadline: Deadline) => Promise<HostFacts>;
    readonly cluster: ClusterConnection;
    /** The target is the only controller there is, and is asked itself. */
    readonly alone: boolean;
    /** This run has removed the controller that helps, since it was found. */
    readonly isHelperRemoved: () => boolean;
    close(): void;
}

/** Seconds to find a helper among all candidates; each of them may have to run into its own dial time-out. */
const HELPER_SECONDS = 120;

/** A refresh does not wait for hosts that are down, as a create waits for a machine that boots. */
const GLANCE_SECONDS = 20;

interface SearchOptions {
    readonly seconds?: number;
    /** Host of a controller that is not asked. */
    readonly without?: string;
    /** The target is looked at meanwhile. */
    readonly isAhead?: boolean;
}

/** `itself`: what the node is found under among the controllers. */
export async function openSession(
    node: Asker,
    itself: readonly string[] = [],
    purpose: Purpose = "change",
    { seconds = HELPER_SECONDS, without, isAhead = false }: SearchOptions = {},
): Promise<Session> {
    const { inputs, run } = node;
    const log = logOf(inputs);
    const target = openTarget(node);
    const look = (deadline: Deadline): Promise<HostFacts> => target.probe(expectedPaths(node), deadline);
    const glanceLimit = Deadline.afterSeconds(glanceSeconds(inputs));
    const first = isAhead ? begun(sharedGlance(node, look, glanceLimit), look) : look;
    const probe = async (deadline: Deadline): Promise<HostFacts> =>
        followLayout(target, node, await first(deadline), deadline);
    const pins = pinsOf(node);
    const request = {
        candidates: candidatesFor(node, pins.clusterId).filter(({ host }) => host !== without),
        target: inputs.host,
        itself,
        ...(inputs.role === "worker" ? {} : { alone: { host: inputs.host, connection: inputs.connection } }),
        pins,
        onlyToRead: purpose === "read",
        targetAddresses: async (deadline: Deadline) => addressesOf(await target.probe(probePaths(inputs), deadline)),
        openHost,
        silent: run.silent,
        log,
        dataDir: inputs.dataDir,
        k0sPath: inputs.k0s.installPath,
        lastResort: (deadline: Deadline) => controllersNamedByTarget(target, inputs, deadline),
    };
    const limit = Deadline.afterSeconds(seconds);
    const release = target.keep();
    const cluster = await tellingProgress(log, "finding a helper controller", limit, (deadline) =>
        connectCluster(request, deadline),
    ).catch((error: unknown) => {
        release();
        throw error;
    });
    const { address } = cluster.helper;
    return {
        ...{ run, log, target, probe, cluster },
        inputs: withJoinVersion(inputs, cluster.helperFacts.k0sVersion),
        requested: inputs,
        alone: address === inputs.host,
        isHelperRemoved: run.inFlight.watchRemoval(address),
        close() {
            release();
            cluster.close();
        },
    };
}

/** The node's own host. Where the program names no key, it has to show the one that state knows. */
export function openTarget({ inputs: { host, connection }, state }: Pick<Node, "inputs" | "state">): HostView {
    return openHost(host, connection, connection.hostKey === undefined ? state.hostKey : undefined);
}

export function glanceSeconds({ timeouts }: NodeInputs): number {
    return Math.min(timeouts.connect, GLANCE_SECONDS);
}

/** Another operation that reads may be looking at this controller, too, with no key in mind that it has to show. */
async function sharedGlance(
    { inputs, state }: Asker,
    look: (deadline: Deadline) => Promise<HostFacts>,
    deadline: Deadline,
): Promise<HostFacts> {
    const { host, connection, role } = inputs;
    if (role === "worker") return look(deadline);
    const asked = { controller: { host, connection }, paths: expectedPaths({ inputs, state }) };
    const facts = await glanceAt(asked, openHost, () => look(deadline));
    const isKnown = connection.hostKey !== undefined || [undefined, facts.hostKey].includes(state.hostKey);
    return isKnown ? facts : look(deadline);
}

/** The first who looks has the answer of the look that has begun. */
function begun<T>(answer: Promise<T>, look: (deadline: Deadline) => Promise<T>): (deadline: Deadline) => Promise<T> {
    let first: Promise<T> | undefined = answer;
    // Where no controller is found, nobody wants it.
    first.catch(() => undefined);
    return (deadline) => {
        const answer = first ?? look(deadline);
        first = undefined;
        return answer;
    };
}

/** Seconds to find another controller for what is left to do after the last stage. */
const ELSEWHERE_SECONDS = 30;

/** Another way into the cluster of an operation whose own way is lost; to look, and to give a lock back. Close it after use. */
export async function clusterElsewhere(
    { inputs, run }: Pick<Node, "inputs" | "run">,
    { helper, helperFacts: { clusterId, caFingerprint } }: Pick<ClusterConnection, "helper" | "helperFacts">,
): Promise<ClusterConnection> {
    const limits = { seconds: ELSEWHERE_SECONDS, without: helper.address };
    const node = { inputs, run, state: { clusterId, caFingerprint } };
    const session = await openSession(node, [], "read", limits);
    return { ...session.cluster, close: () => session.close() };
}

/**
 * The program's list first, then what other resources of this process named for the same cluster; last those that this
 * process removes.
 */
export function candidatesFor(
    { inputs, run, avoidedHelpers = [], usesCurrentLogin = false }: Asker,
    clusterId: string | undefined,
): ControllerAddress[] {
    const { host, cluster } = inputs;
    const listed = cluster.controllers.map((controller) => controller.host);
    const current = usesCurrentLogin ? cluster.controllers[0]?.connection : undefined;
    const unlisted = run.controllers.of(clusterId, [host, ...listed]).map((one) => withLogin(one, current));
    const all = [...cluster.controllers, ...unlisted];
    const rank = ({ host: one }: ControllerAddress): number =>
        run.inFlight.isLeaving(one) ? 2 : Number(avoidedHelpers.includes(one));
    return all.sort((a, b) => rank(a) - rank(b));
}

async function controllersNamedByTarget(
    target: HostView,
    inputs: NodeInputs,
    deadline: Deadline,
): Promise<readonly ControllerAddress[]> {
    if (inputs.role === "worker") return [];
    const facts = await target.probe(probePaths(inputs), deadline);
    return controllersNamedBy(target, facts, inputs.connection, deadline);
}

/** One look at the node's machine, for as long as a machine that boots may take to answer. */
export function probeTarget(target: HostView, node: KnownLayout): Promise<HostFacts> {
    const { inputs } = node;
    const limit = Deadline.afterSeconds(inputs.timeouts.connect, "timeouts.connect");
    const look = async (deadline: Deadline): Promise<HostFacts> =>
        followLayout(target, node, await target.probe(expectedPaths(node), deadline), deadline);
    return tellingProgress(logOf(inputs), "probing the host", limit, look);
}

/** What state pins and what the program pins must agree: a node never moves to another cluster by an update. */
function pinsOf({ inputs: { host, cluster }, state }: Asker): { clusterId?: string; caFingerprint?: string } {
    const clusterId = agree(host, "cluster.id", cluster.id, state.clusterId);
    const caFingerprint = agree(host, "cluster.caFingerprint", cluster.caFingerprint, state.caFingerprint);
    return defined({ clusterId, caFingerprint });
}

function agree(
    host: string,
    input: string,
    program: string | undefined,
    state: string | undefined,
): string | undefined {
    if (program !== undefined && state !== undefined && program !== state) {
        throw new InputError({
            stage: "looking for the cluster",
            host,
            what: `${input} is ${program}, but this node belongs to ${state}`,
            advice: "Correct the input. To move a machine to another cluster, remove the resource and add it there.",
        });
    }
    return state ?? program;
}

export function logOf(inputs: NodeInputs): Log {
    return prefixedLog(resourceName(inputs));
}

/** An unreachable host is not a gone host (rule 4); another host key is not an unreachable one. */
export function isUnreachable(error: unknown): error is ConnectionError {
    return error instanceof ConnectionError && !(error instanceof HostKeyError);
}
