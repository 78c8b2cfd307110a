/**
 * Tests traffic between nodes by opening TCP connections through SSH port forwards. Even a refused connection shows
 * that packets travel both ways, so no pod has to listen.
 */
import type { HostView } from "../../adapters/host";
import { PORTS } from "../../adapters/k0s/paths";
import { Deadline } from "../../basics/deadline";
import { optional } from "../../basics/optional";
import { assignedCidrs } from "../../decide/host/pod-network";
import { withPort } from "../../model/addresses";
import type { ClusterFacts, NodeObject } from "../../model/cluster";
import { CHECK, type CheckOutcome, filterHealth, type NodeHealth, OUTBOUND_CHECK, passedIf } from "../../model/health";
import { nodeNamed } from "../../model/named";
import { gatewayOf } from "../../model/pod-network";
import { PROBE } from "../../model/system-pods";
import { unfinishedWork } from "../../model/turn";
import { PROBE_TIMEOUT } from "../checks/check-reachability";
import type { Operation } from "../operation";

/** The discard port, so that no application sees a connection. */
const PORT = 9;
/** Outbound traffic is tested towards this many Nodes, because a BGP mesh brings each peer's route up separately. */
const MAX_PEERS = 20;
export const MAX_WITNESSES = 3;

/** A node whose health is measured. `target` is its host; without it, checks that connect from there are skipped. */
export interface Observed extends Pick<Operation, "cluster" | "nodeName" | "hostOf"> {
    readonly target?: HostView | undefined;
    /** The Nodes to choose peers from. */
    readonly clusterFacts: Pick<ClusterFacts, "nodes">;
}

/**
 * Tests the node's kubelet port and its inbound, local and outbound pod traffic. `pod` is the address of a test pod on
 * the Node, if any. If `baseline` (the results from before the change) is given, outbound traffic is tested only to the
 * destinations that were reachable then.
 */
export async function checkTraffic(
    observed: Observed,
    pod: string | undefined,
    baseline?: NodeHealth,
): Promise<NodeHealth> {
    const { cluster, clusterFacts, nodeName, target } = observed;
    const peers = clusterFacts.nodes.filter((node) => node.name !== nodeName && isInService(node));
    const { addresses: [address] = [], kubeletPort = PORTS.kubelet } = (await cluster.kube.node(nodeName)) ?? {};
    const outbound = target === undefined ? [] : await destinations(observed, peers, baseline);
    const checks: Record<string, Promise<CheckOutcome | undefined>> = {
        ...(address !== undefined && {
            [CHECK.kubelet]: dial(cluster.helper, address, `the kubelet of ${nodeName}`, kubeletPort),
        }),
        ...(pod !== undefined && { [CHECK.inbound]: checkInbound(observed, peers, pod) }),
    };
    if (target !== undefined) {
        if (pod !== undefined) checks[CHECK.local] = dial(target, pod, "a pod on its own Node");
        for (const to of outbound)
            checks[to.check] = unlessPeerIsUnavailable(
                observed,
                to.nodeName,
                dial(target, to.address, `the pod network of Node ${to.nodeName}`),
            );
    }
    const outcomes = await Promise.all(
        Object.entries(checks).map(async ([check, running]) => [check, await running] as const),
    );
    return Object.fromEntries(outcomes.flatMap(([check, outcome]) => (outcome ? [[check, outcome] as const] : [])));
}

export function isInService(node: NodeObject | undefined): boolean {
    return node?.ready === true && unfinishedWork(node).length === 0;
}

/** Returns the Node's host as a source of test connections, if this run has SSH access to it. */
export function witnessFor({ cluster, hostOf }: Observed, node: NodeObject): HostView | undefined {
    return node.name === cluster.helperFacts.nodeName ? cluster.helper : hostOf?.(node);
}

/** Discards an unsuccessful result if the peer has gone down, or begun its own update, since the Nodes were listed. */
async function unlessPeerIsUnavailable(
    { cluster }: Observed,
    peer: string,
    check: Promise<CheckOutcome>,
): Promise<CheckOutcome | undefined> {
    const outcome = await check;
    return outcome.status === "ok" || isInService(await cluster.kube.node(peer)) ? outcome : undefined;
}

/** Tests the pod from other nodes. One success suffices, because a source host that fails may itself be broken. */
async function checkInbound(
    observed: Observed,
    peers: readonly NodeObject[],
    pod: string,
): Promise<CheckOutcome | undefined> {
    const { cluster, nodeName } = observed;
    const helper = nodeNamed(peers, cluster.helperFacts.nodeName);
    const outcomes: CheckOutcome[] = [];
    for (const peer of new Set([helper ?? [], peers].flat())) {
        const witness = witnessFor(observed, peer);
        if (witness === undefined) continue;
        const outcome = await unlessPeerIsUnavailable(
            observed,
            peer.name,
            dial(witness, pod, `a pod on Node ${nodeName}`),
        );
        if (outcome === undefined) continue;
        if (outcome.status === "ok") return outcome;
        if (outcomes.push(outcome) === MAX_WITNESSES) break;
    }
    return outcomes.find(({ status }) => status === "failing") ?? outcomes[0];
}

interface Destination {
    readonly check: string;
    readonly nodeName: string;
    readonly address: string;
}

/**
 * Selects one pod network address on each peer. Prefers the address of kube-router's bridge, which survives a drain,
 * and falls back to that of a system pod.
 */
async function destinations(
    { cluster: { kube }, nodeName }: Observed,
    peers: readonly NodeObject[],
    baseline: NodeHealth | undefined,
): Promise<Destination[]> {
    const reached = Object.keys(filterHealth(baseline ?? {}, (_, { status }) => status === "ok"));
    const chosen =
        baseline === undefined
            ? peers.slice(0, MAX_PEERS)
            : peers.filter(({ name }) => reached.some((check) => check.endsWith(`@${name}`)));
    if (chosen.length === 0) return [];
    const hasBridges = (await kube.system.podsOn(nodeName)).some(({ component }) => component === "kube-router");
    const found = chosen.map(async (peer) => {
        const firstUsable = (addresses: readonly string[]): Destination | undefined =>
            addresses
                .map((address) => ({ check: `${OUTBOUND_CHECK}${address}@${peer.name}`, nodeName: peer.name, address }))
                .find(({ check }) => baseline === undefined || reached.includes(check));
        const bridge = hasBridges ? firstUsable(assignedCidrs(peer).map(gatewayOf)) : undefined;
        if (bridge !== undefined) return bridge;
        const pods = (await kube.system.podsOn(peer.name)).filter(
            ({ ready, deleting, component }) => ready && !deleting && component !== PROBE,
        );
        return firstUsable(pods.flatMap(({ address }) => address ?? []));
    });
    return (await Promise.all(found)).filter((destination) => destination !== undefined);
}

/**
 * Tests whether `from` reaches the address. If `port` is given, the connection must be accepted; otherwise a refused
 * connection passes too. The check is pending if the SSH login fails or sshd forbids the forward.
 */
async function dial(from: HostView, address: string, name: string, port?: number): Promise<CheckOutcome> {
    const result = await optional(from.reach(address, port ?? PORT, Deadline.after(PROBE_TIMEOUT)));
    const to = `${name} (${port === undefined ? address : withPort({ host: address, port })})`;
    if (result === undefined) return { status: "pending", what: `${from.address} opens no SSH forward to ${to}` };
    return passedIf(
        port === undefined ? result !== "blocked" : result === "open",
        `${from.address} cannot reach ${to}`,
    );
}
