/**
 * A Node can be Ready although its pod network is broken. This file tests real traffic, by opening TCP connections
 * through SSH port forwards. Even a refused connection shows that packets travel both ways, so no pod has to listen.
 *
 * The checks for a node w1 are:
 * - kubelet: from the helper (the controller through which the provider accesses the cluster) to w1's kubelet port;
 * - local: from w1's host to a test pod on w1;
 * - inbound: from the host of a peer (another Node that is in service) to that test pod;
 * - outbound: from w1's host to the pod network of each selected peer.
 */
import type { HostView } from "../../adapters/host";
import { PORTS } from "../../adapters/k0s/paths";
import { Deadline } from "../../basics/deadline";
import { bestEffort } from "../../basics/best-effort";
import { assignedCidrs } from "../../decide/host/pod-network";
import { formatHostPort } from "../../model/addresses";
import type { ClusterFacts, NodeObject } from "../../model/cluster";
import {
    HEALTH_CHECK,
    type CheckOutcome,
    filterHealth,
    type NodeHealth,
    OUTBOUND_CHECK_PREFIX,
    toCheckOutcome,
} from "../../model/checks/health";
import { findNodeByName } from "../../model/membership/node-lookup";
import { gatewayOf } from "../../model/checks/pod-network";
import { PROBE_POD_NAME } from "../../model/checks/system-pods";
import { listUnfinishedUpdates } from "../../model/rollout/rollout-turn";
import { PROBE_TIMEOUT } from "../checks/check-reachability";
import type { Operation } from "../operation";

/** The discard port, so that no application sees a connection. */
const DISCARD_PORT = 9;
/** Outbound traffic is tested towards this many Nodes, because a BGP mesh brings each peer's route up separately. */
const MAX_PEERS = 20;
/** The inbound check gives up after this many hosts have not reached the test pod. */
export const MAX_SOURCE_HOSTS = 3;

export interface NodeUnderTest extends Pick<Operation, "cluster" | "nodeName" | "hostOf"> {
    /** The node's host. If undefined, the local and outbound checks are skipped. */
    readonly target?: HostView | undefined;
    /** The Nodes to choose peers from. */
    readonly clusterFacts: Pick<ClusterFacts, "nodes">;
}

/**
 * Tests the node's kubelet port and its inbound, local and outbound pod traffic. `podAddress` is the address of a test
 * pod on the Node, if any. If `baseline` (the results from before the change) is given, outbound traffic is tested only
 * to the destinations that were reachable then.
 */
export async function checkTraffic(
    testedNode: NodeUnderTest,
    podAddress: string | undefined,
    baseline?: NodeHealth,
): Promise<NodeHealth> {
    const { cluster, clusterFacts, nodeName, target } = testedNode;
    const peers = clusterFacts.nodes.filter((node) => node.name !== nodeName && isInService(node));
    const { addresses = [], kubeletPort = PORTS.kubelet } = (await cluster.kube.node(nodeName)) ?? {};
    const [nodeAddress] = addresses;
    const outbound = target === undefined ? [] : await selectDestinations(testedNode, peers, baseline);
    const checks: Record<string, Promise<CheckOutcome | undefined>> = {};
    if (nodeAddress !== undefined)
        checks[HEALTH_CHECK.kubelet] = testConnection(
            cluster.helperController,
            nodeAddress,
            `the kubelet of ${nodeName}`,
            kubeletPort,
        );
    if (podAddress !== undefined) checks[HEALTH_CHECK.inbound] = checkInbound(testedNode, peers, podAddress);
    if (target !== undefined) {
        if (podAddress !== undefined)
            checks[HEALTH_CHECK.local] = testConnection(target, podAddress, "a pod on its own Node");
        for (const destination of outbound)
            checks[destination.check] = ignoreIfPeerUnavailable(
                testedNode,
                destination.nodeName,
                testConnection(target, destination.address, `the pod network of Node ${destination.nodeName}`),
            );
    }
    const outcomes = await Promise.all(
        Object.entries(checks).map(async ([check, pendingOutcome]) => [check, await pendingOutcome] as const),
    );
    const health: Record<string, CheckOutcome> = {};
    for (const [check, outcome] of outcomes) if (outcome !== undefined) health[check] = outcome;
    return health;
}

/** True if the Node is Ready and has no unfinished upgrade, maintenance or restart (a "turn" in a rolling update). */
export function isInService(node: NodeObject | undefined): boolean {
    return node?.ready === true && listUnfinishedUpdates(node).length === 0;
}

/** Returns the Node's host as a source of test connections, if this run has SSH access to it. */
export function findSourceHost({ cluster, hostOf }: NodeUnderTest, node: NodeObject): HostView | undefined {
    return node.name === cluster.helperControllerFacts.nodeName ? cluster.helperController : hostOf(node);
}

/** Discards an unsuccessful result if the peer has gone down, or begun its own update, since the Nodes were listed. */
async function ignoreIfPeerUnavailable(
    { cluster }: NodeUnderTest,
    peer: string,
    check: Promise<CheckOutcome>,
): Promise<CheckOutcome | undefined> {
    const outcome = await check;
    return outcome.status === "ok" || isInService(await cluster.kube.node(peer)) ? outcome : undefined;
}

/** Tests the pod from other nodes. One success suffices, because a source host that fails may itself be broken. */
async function checkInbound(
    testedNode: NodeUnderTest,
    peers: readonly NodeObject[],
    podAddress: string,
): Promise<CheckOutcome | undefined> {
    const { cluster, nodeName } = testedNode;
    const helperNode = findNodeByName(peers, cluster.helperControllerFacts.nodeName);
    const outcomes: CheckOutcome[] = [];
    const peersWithHelperFirst = new Set(helperNode === undefined ? peers : [helperNode, ...peers]);
    for (const peer of peersWithHelperFirst) {
        const sourceHost = findSourceHost(testedNode, peer);
        if (sourceHost === undefined) continue;
        const outcome = await ignoreIfPeerUnavailable(
            testedNode,
            peer.name,
            testConnection(sourceHost, podAddress, `a pod on Node ${nodeName}`),
        );
        if (outcome === undefined) continue;
        if (outcome.status === "ok") return outcome;
        outcomes.push(outcome);
        if (outcomes.length === MAX_SOURCE_HOSTS) break;
    }
    return outcomes.find(({ status }) => status === "failing") ?? outcomes[0];
}

interface Destination {
    /** The check's key in the results. It ends in `<address>@<nodeName>`, so a later test can pick the same address. */
    readonly check: string;
    readonly nodeName: string;
    readonly address: string;
}

function toDestination(nodeName: string, address: string): Destination {
    return { check: `${OUTBOUND_CHECK_PREFIX}${address}@${nodeName}`, nodeName, address };
}

/**
 * Selects one pod network address on each peer. Prefers the address of kube-router's bridge, which survives a drain,
 * and falls back to that of a system pod.
 */
async function selectDestinations(
    { cluster: { kube }, nodeName }: NodeUnderTest,
    peers: readonly NodeObject[],
    baseline: NodeHealth | undefined,
): Promise<Destination[]> {
    const passedChecks = Object.keys(filterHealth(baseline ?? {}, (_, { status }) => status === "ok"));
    const selectedPeers =
        baseline === undefined
            ? peers.slice(0, MAX_PEERS)
            : peers.filter(({ name }) => passedChecks.some((check) => check.endsWith(`@${name}`)));
    if (selectedPeers.length === 0) return [];
    const hasBridges = (await kube.system.podsOn(nodeName)).some(({ component }) => component === "kube-router");
    const isUsable = ({ check }: Destination): boolean => baseline === undefined || passedChecks.includes(check);
    const lookups = selectedPeers.map(async (peer) => {
        const firstUsable = (addresses: readonly string[]): Destination | undefined =>
            addresses.map((address) => toDestination(peer.name, address)).find(isUsable);
        const bridge = hasBridges ? firstUsable(assignedCidrs(peer).map(gatewayOf)) : undefined;
        if (bridge !== undefined) return bridge;
        const pods = (await kube.system.podsOn(peer.name)).filter(
            ({ ready, deleting, component }) => ready && !deleting && component !== PROBE_POD_NAME,
        );
        return firstUsable(pods.flatMap(({ address }) => address ?? []));
    });
    return (await Promise.all(lookups)).filter((destination) => destination !== undefined);
}

/**
 * Tests whether `from` reaches the address. If `port` is given, the connection must be accepted; otherwise a refused
 * connection passes too. The result is "pending" (not tested) if the SSH login fails or sshd forbids the forward.
 */
async function testConnection(from: HostView, address: string, name: string, port?: number): Promise<CheckOutcome> {
    const result = await bestEffort(from.probePort(address, port ?? DISCARD_PORT, Deadline.after(PROBE_TIMEOUT)));
    const destinationLabel = `${name} (${port === undefined ? address : formatHostPort({ host: address, port })})`;
    if (result === undefined)
        return { status: "pending", what: `${from.address} opens no SSH forward to ${destinationLabel}` };
    const isReachable = port === undefined ? result !== "blocked" : result === "open";
    return toCheckOutcome(isReachable, `${from.address} cannot reach ${destinationLabel}`);
}
