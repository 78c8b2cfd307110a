/**
 * Reads the Nodes and their heartbeat Leases. Every kubelet renews its Lease every 10 s, so in a large cluster a watch
 * would transfer even more than a list. An operation on one node therefore reads only the Leases that it may need.
 */
import { type Kube, type LeaseObject, PAGE_SIZE } from "../adapters/kube";
import { matchesAnyOf } from "../model/addresses";
import type { ClusterFacts, NodeObject } from "../model/cluster";
import { heartbeatLeasesOf, type MemberIdentity } from "../model/membership/heartbeats";
import { findNodeByName } from "../model/membership/node-lookup";

/** The namespace of the kubelets' Leases, which are named after their Nodes, and of the k0s controllers' Leases. */
export const NODE_LEASE_NAMESPACE = "kube-node-lease";
/** Reading one Lease by name costs about as much as listing this many. */
const LEASES_PER_REQUEST = 10;

/** Identifies the node of an operation. A node that has yet to join may have no name. */
export interface Subject {
    readonly nodeName: string | undefined;
    readonly host: string;
}

type Heartbeats = Pick<ClusterFacts, "nodes" | "heartbeats" | "checkedHeartbeats" | "now">;

interface Controllers extends Pick<ClusterFacts, "etcdMembers"> {
    readonly members: readonly MemberIdentity[];
}

/** Whether the client's previous read found at most one page of Nodes. One request then lists all Leases. */
const wasSmallCluster = new WeakMap<Kube, boolean>();

/**
 * `subjects` has one entry per caller, and `undefined` asks for all heartbeats. `now` is taken as soon as the Leases
 * arrive, because the other reads may take seconds longer, which would make the heartbeats look older.
 */
export async function readNodesAndHeartbeats(
    kube: Kube,
    subjects: readonly (Subject | undefined)[],
    pendingControllers: Promise<Controllers>,
): Promise<Heartbeats> {
    // The Nodes of a large cluster may take seconds, so its Leases are read afterwards, to keep them fresh.
    const pendingHeartbeats = wasSmallCluster.get(kube) === true ? listHeartbeats(kube) : undefined;
    const [nodes, allHeartbeats] = await Promise.all([kube.nodes(), pendingHeartbeats]);
    wasSmallCluster.set(kube, nodes.length <= PAGE_SIZE);
    if (allHeartbeats !== undefined) return { nodes, ...allHeartbeats };
    const canSelect = nodes.length > PAGE_SIZE && subjects.every((subject) => subject !== undefined);
    const names = canSelect ? selectHeartbeats(nodes, subjects, await pendingControllers) : undefined;
    if (names === undefined || names.length * LEASES_PER_REQUEST > nodes.length)
        return { nodes, ...(await listHeartbeats(kube)) };
    const leases = await Promise.all(names.map((name) => kube.lease(NODE_LEASE_NAMESPACE, name)));
    const heartbeats = renewTimesOf(leases.filter((lease) => lease !== undefined));
    return { nodes, heartbeats, checkedHeartbeats: names, now: kube.now() };
}

/** Adds the heartbeat of the Node with this name, if the Node exists and its Lease has not been read. */
export async function withHeartbeatOf<T extends Heartbeats>(kube: Kube, cluster: T, nodeName: string): Promise<T> {
    const { nodes, heartbeats, checkedHeartbeats } = cluster;
    if (checkedHeartbeats?.includes(nodeName) !== false || findNodeByName(nodes, nodeName) === undefined)
        return cluster;
    const lease = await kube.lease(NODE_LEASE_NAMESPACE, nodeName);
    return {
        ...cluster,
        heartbeats: { ...heartbeats, ...renewTimesOf(lease === undefined ? [] : [lease]) },
        checkedHeartbeats: [...checkedHeartbeats, nodeName],
    };
}

/** Reads the heartbeats of a few Nodes, for a step that polls them. */
export async function readHeartbeatsOf(kube: Kube, nodes: readonly NodeObject[]): Promise<Omit<Heartbeats, "nodes">> {
    if (nodes.length > LEASES_PER_REQUEST) return listHeartbeats(kube);
    const checkedHeartbeats = nodes.map(({ name }) => name);
    const leases = await Promise.all(checkedHeartbeats.map((name) => kube.lease(NODE_LEASE_NAMESPACE, name)));
    const heartbeats = renewTimesOf(leases.filter((lease) => lease !== undefined));
    return { heartbeats, checkedHeartbeats, now: kube.now() };
}

async function listHeartbeats(kube: Kube): Promise<Pick<ClusterFacts, "heartbeats" | "now">> {
    return { heartbeats: renewTimesOf(await kube.leases(NODE_LEASE_NAMESPACE)), now: kube.now() };
}

/** The Leases of the subjects, of the controllers, and of all Nodes that are not Ready. */
function selectHeartbeats(
    nodes: readonly NodeObject[],
    subjects: readonly Subject[],
    { members, etcdMembers }: Controllers,
): string[] {
    const hasSubjectAddress = matchesAnyOf(subjects.map(({ host }) => host));
    const selectedNodes = nodes.filter(({ ready, addresses }) => !ready || hasSubjectAddress(addresses));
    return [
        ...new Set([
            ...subjects.flatMap(({ nodeName }) => nodeName ?? []),
            ...selectedNodes.map(({ name }) => name),
            ...members.flatMap((member) => heartbeatLeasesOf(member, { nodes, etcdMembers })),
        ]),
    ];
}

export function renewTimesOf(leases: readonly LeaseObject[]): Record<string, number> {
    const renewTimes = leases.map(({ name, renewTime }) => [name, Date.parse(renewTime)] as const);
    return Object.fromEntries(renewTimes.filter(([, time]) => !Number.isNaN(time)));
}
