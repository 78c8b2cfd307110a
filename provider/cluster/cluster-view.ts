import { isIP } from "node:net";
import type { EtcdMembers } from "../adapters/etcd";
import { etcdQuotaOf } from "../adapters/k0s/etcd-quota";
import type { Kube, LeaseObject } from "../adapters/kube";
import { normalAddress, shareAddress } from "../model/addresses";
import { before, Deadline } from "../basics/deadline";
import { ApiError, TimeoutError } from "../basics/errors";
import { Rounds } from "../basics/rounds";
import type { ClusterFacts, ControlNodeObject, Member, MemberHealth } from "../model/cluster";
import type { ClusterConnection } from "./controller";
import { type ListedEtcdMember, membersWith } from "./members";
import type { Heartbeats } from "../model/heartbeats";
import { queryUnlessDead } from "./silent-members";
import { defined } from "../basics/defined";
import { upgradeRecordIn } from "../model/upgrade";

/**
 * Milliseconds to wait for a member's API server. With a hung etcd it returns 500 after 2 s (observed.md 6). A healthy
 * but overloaded host can take several seconds, which must not be mistaken for lost quorum.
 */
const HEALTH_LIMIT = 10_000;
/** The namespace of the kubelets' Leases, which are named after their Nodes, and of the k0s controllers' Leases. */
export const NODE_LEASES = "kube-node-lease";

export interface ViewOptions {
    /**
     * The operation's lock, as last written. A member counts as healthy only if its API server returns this Lease
     * (safety.md 9).
     */
    readonly lease?: LeaseObject;
}

/** The result of probing a member's own API server. `silent`: no response. */
type MemberProbe =
    "silent" | "not ready" | { readonly clusterId: string | undefined; readonly leases: readonly LeaseObject[] };

/** The result of one batch of reads, shared by all of its callers. */
interface Snapshot extends Omit<ClusterFacts, "helper" | "members"> {
    readonly members: EtcdMembers;
    /** The result of probing each member's API server, by member ID. */
    readonly witnesses: ReadonlyMap<bigint, MemberProbe>;
}

/** Concurrent reads through the same client are batched. */
const batchedReads = new WeakMap<Kube, Rounds<LeaseObject | undefined, Snapshot>>();

/** Minimum milliseconds for a read, because the last poll of a wait starts when its deadline has already passed. */
const MIN_READ_TIME = 1000;

/**
 * Reads the cluster's state without caching: concurrent callers share a read, but it always starts after their calls.
 * Throws if etcd or the API server of the connected controller (the helper) fails or misses the deadline. Any other
 * member that does not respond is reported as `unhealthy`.
 */
export async function readCluster(
    connection: ClusterConnection,
    { lease }: ViewOptions,
    deadline: Deadline,
): Promise<ClusterFacts> {
    const { helper, helperFacts, kube } = connection;
    const timeoutError = (): TimeoutError =>
        new TimeoutError({ stage: "inspecting the cluster", host: helper.address, what: "no response in time" });
    const rounds = batchedReads.get(kube) ?? new Rounds((leases) => readSnapshot(connection, leases));
    batchedReads.set(kube, rounds);
    const end = Deadline.after(Math.max(deadline.remaining, MIN_READ_TIME));
    try {
        const { members, witnesses, ...seen } = await before(end, rounds.ask(lease), timeoutError);
        const healthOf = (id: bigint): MemberHealth =>
            isHealthy(witnesses.get(id), helperFacts.clusterId, lease) ? "healthy" : "unhealthy";
        const listed = membersWith(helperFacts, members);
        return { helper: helperFacts, members: listed.map((member) => toMember(member, healthOf(member.id))), ...seen };
    } catch (error) {
        connection.invalidateCache();
        throw error;
    }
}

async function readSnapshot(
    connection: ClusterConnection,
    leases: readonly (LeaseObject | undefined)[],
): Promise<Snapshot> {
    const { kube, etcd } = connection;
    const lockLeases = leases.filter((lease) => lease !== undefined);
    const [status, members, controlNodes] = [etcd.status(), etcd.members(), kube.controlNodes()];
    // These requests share one connection in sequence, because opening another would take just as long.
    const others = controlNodes.then(async () => ({ etcdMembers: await kube.etcdMembers(), mke: await kube.hasMke() }));
    const kubelets = readNodes(kube);
    const readHeartbeats = async (): Promise<Heartbeats> => ({ ...(await kubelets), ...(await others) });
    const witnesses = Promise.all([status, members, controlNodes]).then(async ([{ memberId }, list, objects]) => {
        const probes = list.members.map(async ({ id, name, peerUrls }) => {
            if (id === memberId) return [id, await probeApiServer(kube, lockLeases)] as const;
            const peerHosts = peerUrls.map(hostOf);
            const ask = (): Promise<MemberProbe> =>
                probeMember(connection, apiAddresses(peerHosts, objects), lockLeases);
            return [id, await queryUnlessDead(kube, { id, name, peerHosts }, ask, readHeartbeats)] as const;
        });
        return new Map(await Promise.all(probes));
    });
    const [probesByMember, { leaderId, dbSize }, list, alarms, nodes, { etcdMembers, mke }] = await Promise.all([
        witnesses,
        status,
        members,
        etcd.alarms(),
        kubelets,
        others,
    ]);
    return {
        members: list,
        witnesses: probesByMember,
        leaderId,
        alarms,
        etcdSpace: { size: dbSize, quota: etcdQuotaOf(connection.config) },
        etcdMembers,
        controlNodes: await controlNodes,
        ...(await readUpgrade(connection, await controlNodes)),
        ...nodes,
        mke,
    };
}

/**
 * Reads the Nodes and their heartbeat Leases. `now` is taken here, because probing the etcd members may take seconds
 * longer, which would make the heartbeats look older.
 */
async function readNodes(kube: Kube): Promise<Pick<ClusterFacts, "nodes" | "heartbeats" | "now">> {
    const [nodes, leases] = await Promise.all([kube.nodes(), kube.leases(NODE_LEASES)]);
    const renewed = leases.map(({ name, renewTime }) => [name, Date.parse(renewTime)] as const);
    const heartbeats = Object.fromEntries(renewed.filter(([, time]) => !Number.isNaN(time)));
    return { nodes, heartbeats, now: kube.now() };
}

function toMember({ id, name, peerUrls, learner }: ListedEtcdMember, health: MemberHealth): Member {
    return { id, name, peerHosts: peerUrls.map(hostOf), learner, health };
}

/** The host of a URL, without IPv6 brackets or zone. Go allows a zone in URLs, but JavaScript does not. */
export function hostOf(url: string): string {
    const plain = url.replace(/%[^\]]*(?=\])/, "");
    if (URL.canParse(plain)) return new URL(plain).hostname.replace(/^\[|\]$/g, "");
    throw new ApiError({ stage: "inspecting the cluster", what: `${JSON.stringify(url)} is not a URL` });
}

/**
 * The addresses at which a member's API server may listen: its etcd peer addresses, then the other IP addresses of any
 * ControlNode that lists one of those peer addresses. A ControlNode is never matched by name, because a name may have
 * moved to another machine (safety.md 5).
 */
export function apiAddresses(peerHosts: readonly string[], controlNodes: readonly ControlNodeObject[]): string[] {
    const own = controlNodes.filter(({ addresses }) => shareAddress(addresses, peerHosts));
    const others = own
        .flatMap(({ addresses }) => addresses.map(normalAddress))
        .filter((address) => isIP(address) !== 0);
    return [...new Set([...peerHosts, ...others])];
}

/** Uses the first address that responds. If none does, the member is unhealthy. */
async function probeMember(
    connection: ClusterConnection,
    addresses: readonly string[],
    leases: readonly LeaseObject[],
): Promise<MemberProbe> {
    const answers = await Promise.all(
        addresses.map((address) => probeApiServer(connection.kubeAt(address, HEALTH_LIMIT), leases)),
    );
    return answers.find((one) => one !== "silent") ?? "silent";
}

/**
 * Sends the requests in sequence, because each extra connection costs an SSH channel and a TLS handshake per member.
 * With a hung etcd, only the first request gets a response, which is a failure.
 */
async function probeApiServer(kube: Kube, leases: readonly LeaseObject[]): Promise<MemberProbe> {
    const ready = await kube.isReady("/readyz/etcd").catch(() => undefined);
    if (ready === undefined) return "silent";
    if (!ready) return "not ready";
    const clusterId = await kube.clusterId().catch(() => undefined);
    return { clusterId, leases: await readLeases(kube, leases).catch(() => []) };
}

/** Reads the given Leases from this API server. */
async function readLeases(kube: Kube, leases: readonly LeaseObject[]): Promise<readonly LeaseObject[]> {
    const [first] = leases;
    if (first === undefined) return [];
    if (leases.length > 1) return kube.leases(first.namespace, selectorFor(leases));
    const returned = await kube.lease(first.namespace, first.name);
    return returned === undefined ? [] : [returned];
}

/** A selector for the labels that all of the Leases share. */
function selectorFor([first, ...others]: readonly LeaseObject[]): string {
    return Object.entries(first?.labels ?? {})
        .filter(([key, value]) => others.every(({ labels }) => labels[key] === value))
        .map(([key, value]) => `${key}=${value}`)
        .join(",");
}

/** A member is healthy if its own API server returns this cluster's ID and the operation's Lease (safety.md 9). */
function isHealthy(probe: MemberProbe | undefined, clusterId: string, lease: LeaseObject | undefined): boolean {
    if (typeof probe !== "object" || probe.clusterId !== clusterId) return false;
    return lease === undefined || probe.leases.some((returned) => isSameOrRenewed(returned, lease));
}

/**
 * True if `returned` is the Lease that was written, or a later renewal of it. The resource versions are comparable:
 * revisions only increase within one etcd cluster, and no other cluster has a Lease with this holder.
 */
function isSameOrRenewed(returned: LeaseObject, written: LeaseObject): boolean {
    return (
        returned.uid === written.uid &&
        returned.holder === written.holder &&
        Number(returned.resourceVersion) >= Number(written.resourceVersion)
    );
}

/**
 * Reads the kube-system annotation that records an upgrade in progress. The request is skipped unless the controllers'
 * k0s versions differ.
 */
async function readUpgrade(
    { kube, helperFacts }: ClusterConnection,
    controlNodes: ClusterFacts["controlNodes"],
): Promise<Pick<ClusterFacts, "upgrade">> {
    const isMixed = controlNodes.some(
        ({ k0sVersion }) => k0sVersion !== undefined && k0sVersion !== helperFacts.k0sVersion,
    );
    return isMixed ? defined({ upgrade: upgradeRecordIn(await kube.clusterAnnotations()) }) : {};
}
