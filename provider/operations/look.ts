import type { Etcd } from "../adapters/etcd";
import { connectEtcd, ETCD_SERVER } from "../adapters/etcd/client";
import type { HostView } from "../adapters/host";
import { openHost } from "../adapters/ssh/pool";
import type { LeaseObject } from "../adapters/kube";
import { Deadline } from "../basics/deadline";
import { shareAddress, sharedAddresses } from "../model/addresses";
import { etcdElsewhere } from "../decide/host/directories";
import { lifeOfKnown } from "../decide/state/alive";
import { isOtherMachine } from "../decide/state/identity";
import { addressInEtcd } from "../decide/state/member-on";
import { isStarting } from "../decide/state/scenario";
import { nodeNameOf, peerAddressOf } from "../decide/host/names";
import type { SilentEtcd, TargetEtcd } from "../decide/plans/plan";
import { defined } from "../basics/defined";
import { nodeIps } from "../model/flags";
import { ConnectionError, reasonOf, RefusedError, TimeoutError } from "../basics/errors";
import { type ClusterFacts, memberIdToHex } from "../model/cluster";
import { readCluster } from "../cluster/cluster-view";
import { readShared } from "../cluster/shared-view";
import type { HostFacts } from "../model/host";
import type { NodeInputs } from "../model/inputs";
import { nodeNamed } from "../model/named";
import { withErasedMembers } from "./probe-erased";
import { PROBE_STAGE as STAGE, type Probed, probeHost, probeUnlessDead } from "./probe-host";
import { withWorkerServers } from "./probe-workers";
import { withResolvedServers } from "./worker-servers";
import type { Again } from "./retry-policy";
import { glanceSeconds, isUnreachable, type Session } from "./session";
import { followMkeLayout, probePaths } from "./layout";

/** Everything a decision is made on, from one look. */
export interface Situation {
    /** undefined: the host does not answer. */
    readonly host: HostFacts | undefined;
    /** Why it does not answer. */
    readonly unreachable: string | undefined;
    /** It shows another SSH host key than the program or state names: another machine (safety.md 4). */
    readonly otherHostKey: boolean;
    /** An SSH server responded and rejected the login. */
    readonly loginRejected?: true;
    readonly cluster: ClusterFacts;
    readonly nodeName: string;
    readonly peerAddress: string;
    readonly targetEtcd: TargetEtcd | SilentEtcd | undefined;
}

/** The helper turned out to be the node itself, which the program names by another address. */
export type OwnHelper = Again & { readonly error: RefusedError };

/** What state remembers, for a host that does not answer. */
export interface Remembered {
    readonly nodeName?: string | undefined;
    readonly peerAddress?: string | undefined;
    readonly machineId?: string | undefined;
    /** Hexadecimal. */
    readonly memberId?: string | undefined;
    /** It is being removed. */
    readonly leaves?: true;
    /** k0s will be installed if the host does not have it. */
    readonly joins?: true;
}

const LOOK_SECONDS = 60;
/** An etcd that serves answers a status at once; one that hangs never does. */
const ETCD_PATIENCE = 3000;

/** For a decision. `lease`: our lock, which every healthy member's API server must show (safety.md 9). */
export function look(session: Session, remembered: Remembered, lease?: LeaseObject): Promise<Situation | OwnHelper> {
    const options = defined({ lease });
    const deadline = Deadline.afterSeconds(LOOK_SECONDS);
    const view = readCluster(session.cluster, options, deadline)
        .then((facts) => withResolvedServers(session, facts, deadline))
        .then((facts) => (remembered.leaves ? withWorkerServers : withErasedMembers)(session, facts));
    return lookAt(session, remembered, view, () => probeUnlessDead(session, remembered, view));
}

/** For a refresh, in which many nodes look at one cluster. A controller's etcd is asked while the host is looked at. */
export function glance(session: Session, remembered: Remembered): Promise<Situation | OwnHelper> {
    const { cluster, inputs, target } = session;
    const view = readShared(cluster, Deadline.afterSeconds(LOOK_SECONDS));
    const served = inputs.role === "worker" ? undefined : servedBy(() => cluster.etcdAt(target, ETCD_PATIENCE));
    return lookAt(session, remembered, view, () => orSilent(() => probeHost(session, glanceSeconds(inputs))), served);
}

/** A host that took the login and then answers nothing is not told from one that is down; nothing is decided on it. */
async function orSilent(probe: () => Promise<Probed>): Promise<Probed> {
    try {
        return await probe();
    } catch (error) {
        if (error instanceof TimeoutError) return { failure: new ConnectionError(error.details) };
        throw error;
    }
}

async function lookAt(
    session: Session,
    remembered: Remembered,
    view: Promise<ClusterFacts>,
    ask: () => Promise<Probed>,
    served?: Promise<TargetEtcd | SilentEtcd>,
): Promise<Situation | OwnHelper> {
    const [answer, cluster] = await Promise.all([ask(), view]);
    const { inputs } = session;
    let probe = answer;
    if (isOtherKey(answer) && (await mayBeAnother(session, remembered, cluster))) {
        session.log.line("the SSH host key has changed: treating the host as a different machine");
        session.target.forgetKey();
        probe = await ask();
    }
    if ("failure" in probe) return withoutHost(inputs, probe.failure, remembered, cluster);
    if (!session.alone && isHelperItself(probe.host, cluster)) return ownHelper(session, probe.host);
    // A host may have been renamed, or be another machine by now: the node is still the one that state knows.
    const nodeName = remembered.nodeName ?? nodeNameOf(probe.host, inputs);
    return {
        host:
            remembered.joins === true
                ? await followMkeLayout(session.target, { ...session, clusterFacts: cluster }, probe.host)
                : probe.host,
        unreachable: undefined,
        otherHostKey: false,
        cluster,
        nodeName,
        peerAddress: addressOf(inputs, probe.host, cluster, nodeName, remembered),
        targetEtcd: await askTargetEtcd(session, probe.host, served),
    };
}

/**
 * The key that state knows is that of a node: once that is dead, another machine may have its address. Of a node that leaves, too, whose
 * machine is left alone then (safety.md 4). Any other one is not looked at.
 */
async function mayBeAnother(session: Session, remembered: Remembered, cluster: ClusterFacts): Promise<boolean> {
    const { role, connection } = session.inputs;
    if (connection.hostKey !== undefined) return false;
    const { nodeName, machineId, memberId, leaves = false } = remembered;
    // By its ID: a rebuild that was killed has given the address to another one.
    const member = role === "worker" ? undefined : cluster.members.find(({ id }) => memberIdToHex(id) === memberId);
    if (lifeOfKnown({ nodeName, machineId, member }, cluster).life === "dead") return true;
    return leaves && (await isAnother(session, defined({ machineId })));
}

async function isAnother(session: Session, state: { readonly machineId?: string }): Promise<boolean> {
    const { inputs } = session;
    const anybody = openHost(inputs.host, inputs.connection);
    const probe = (deadline: Deadline): Promise<HostFacts> => anybody.probe(probePaths(inputs), deadline);
    const answer = await probeHost({ ...session, probe }, inputs.timeouts.connect);
    return "host" in answer && isOtherMachine(answer.host, state);
}

function isOtherKey(answer: Probed): boolean {
    return "failure" in answer && !isUnreachable(answer.failure);
}

/** What is left to decide on when the host cannot be asked; without a name from an earlier run, nothing is. */
function withoutHost(
    inputs: NodeInputs,
    failure: ConnectionError,
    remembered: Remembered,
    cluster: ClusterFacts,
): Situation {
    const nodeName = remembered.nodeName ?? inputs.nodeName;
    // The helper is not to blame: looking for another one would only take as long again.
    if (nodeName === undefined)
        throw isUnreachable(failure) ? new ConnectionError({ ...failure.details, retryable: false }) : failure;
    return {
        host: undefined,
        unreachable: reasonOf(failure),
        otherHostKey: !isUnreachable(failure),
        ...(isUnreachable(failure) && !failure.retryable && { loginRejected: true }),
        cluster,
        nodeName,
        peerAddress: remembered.peerAddress ?? nodeIps(inputs)[0] ?? inputs.host,
        targetEtcd: undefined,
    };
}

function isHelperItself(host: HostFacts, { helper, members }: ClusterFacts): boolean {
    const helperAddresses = members.filter(({ id }) => id === helper.memberId).flatMap(({ peerHosts }) => peerHosts);
    return shareAddress(host.addresses, [helper.address, ...helperAddresses]);
}

/** A node never helps with its own change: what it says of the cluster ends with it. */
function ownHelper({ cluster }: Session, host: HostFacts): OwnHelper {
    const { address } = cluster.helper;
    const error = new RefusedError({
        stage: STAGE,
        host: host.address,
        what: `${address} in cluster.controllers is this same machine`,
        advice: "Name another controller of the cluster in `cluster.controllers`.",
    });
    return { again: "helper-is-target", of: address, error };
}

function addressOf(
    inputs: NodeInputs,
    host: HostFacts,
    cluster: ClusterFacts,
    nodeName: string,
    remembered: Remembered,
): string {
    const { peerAddress, machineId } = remembered;
    if (peerAddress !== undefined && isOtherMachine(host, defined({ machineId }))) return peerAddress;
    const ofNode = nodeNamed(cluster.nodes, nodeName)?.addresses ?? [];
    const known = addressesKnown(cluster, ofNode, remembered);
    if (inputs.role === "worker") {
        // It is where its kubelet says it is, whatever was thought before there was a Node.
        return requireAddress(inputs, host, shareAddress(ofNode, host.addresses) ? ofNode : known);
    }
    // `host` may be another address of the machine than the one that the controller has.
    const [address = host.address] = sharedAddresses(peerAddress === undefined ? [] : [peerAddress], host.addresses);
    const wanted = requireAddress(inputs, { ...host, address }, known);
    return addressInEtcd(host, cluster) ?? wanted;
}

/** A host that runs k0s has bridges with addresses of their own; the one its node is known by is not among them. */
function addressesKnown({ members }: ClusterFacts, ofNode: readonly string[], { peerAddress }: Remembered): string[] {
    return [
        ...(peerAddress === undefined ? [] : [peerAddress]),
        ...members.flatMap(({ peerHosts }) => peerHosts),
        ...ofNode,
    ];
}

function requireAddress(inputs: NodeInputs, host: HostFacts, known: readonly string[]): string {
    const found = peerAddressOf(host, inputs, known);
    if (found.ok) return found.address;
    throw new RefusedError({
        stage: STAGE,
        host: inputs.host,
        what: found.why,
        advice: "Correct `privateAddress`.",
    });
}

/** What does not answer may still serve anything; only a port that nobody listens on proves that it serves nothing. */
async function askTargetEtcd(
    { target, cluster }: Session,
    host: HostFacts,
    served?: Promise<TargetEtcd | SilentEtcd>,
): Promise<TargetEtcd | SilentEtcd | undefined> {
    const hasData = host.data.etcdDatabase || etcdElsewhere(host.data) !== undefined;
    const { controller } = host.units;
    // Between two starts of a k0s that was killed, its etcd runs on.
    if (!hasData || controller === undefined || !isStarting(controller)) return undefined;
    const early = await served;
    if (early !== undefined && !("hangs" in early)) return early;
    const patience = Deadline.after(ETCD_PATIENCE);
    const answer = await servedBy(() => cluster.etcdAt(target, ETCD_PATIENCE));
    if (!("hangs" in answer)) return answer;
    if (await isPortClosed(target)) return undefined;
    if (patience.expired) return answer;
    // One of another cluster does not know the helper's certificate, and says which it is to who comes with its own.
    const own = await servedBy(() => connectEtcd(target, host.data.dir, patience, { timeout: ETCD_PATIENCE }));
    return "hangs" in own && (await isPortClosed(target)) ? undefined : own;
}

async function servedBy(connect: () => Promise<Etcd>): Promise<TargetEtcd | SilentEtcd> {
    try {
        const etcd = await connect();
        try {
            const status = await etcd.status();
            return { clusterId: status.clusterId, memberIds: status.learner ? undefined : await memberIds(etcd) };
        } finally {
            etcd.close();
        }
    } catch (error) {
        return { hangs: reasonOf(error) };
    }
}

async function isPortClosed(target: HostView): Promise<boolean> {
    try {
        const stream = await target.connect(ETCD_SERVER.host, ETCD_SERVER.port, Deadline.after(ETCD_PATIENCE));
        stream.destroy();
        return false;
    } catch (error) {
        return error instanceof ConnectionError && error.refused;
    }
}

async function memberIds(etcd: Etcd): Promise<bigint[] | undefined> {
    try {
        return (await etcd.members()).members.map((member) => member.id);
    } catch {
        return undefined;
    }
}
