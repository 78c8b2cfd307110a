/**
 * Reads the state of etcd and Kubernetes through the "helper": the existing controller to which the provider is
 * connected. Also probes the API server on each etcd member's host, to determine that member's health.
 */
import { isIP } from "node:net";
import type { EtcdMembers } from "../adapters/etcd";
import { etcdQuotaOf } from "../model/settings/etcd-quota";
import type { Kube, LeaseObject } from "../adapters/kube";
import { normalizeAddress, haveCommonAddress, hostOfUrl } from "../model/addresses";
import { awaitWithDeadline, Deadline } from "../basics/deadline";
import { ApiError, isFailure, recover, TimeoutError } from "../basics/errors";
import { ReadBatcher } from "../basics/read-batcher";
import { retrying } from "../basics/retry";
import { withoutWaiting } from "../basics/retry-scope";
import type { ClusterFacts, ControlNodeObject, Member, MemberHealth } from "../model/cluster";
import type { ClusterConnection } from "./controller";
import { type ListedEtcdMember, reportRead, requireHelperInMembers } from "./members";
import type { HeartbeatFacts, MemberIdentity } from "../model/membership/heartbeats";
import { readNodesAndHeartbeats, type Subject } from "./heartbeats";
import { queryMemberFailFast } from "./unresponsive-members";
import { omitUndefined } from "../basics/omit-undefined";
import { parseUpgradeRecord } from "../model/versions/upgrade";

/**
 * Milliseconds to wait for a member's API server. An API server whose etcd is hung returns 500 after 2 s (observed.md
 * 6). A healthy but overloaded host can take several seconds, which must not be mistaken for lost quorum.
 */
const HEALTH_PROBE_TIMEOUT = 10_000;

export interface ViewOptions {
    /**
     * The Lease that the calling operation holds as its lock, as last written. A member counts as healthy only if its
     * API server returns this Lease. `/readyz` is not enough: a controller that runs an isolated copy of the cluster
     * would pass that check, but would lack this recent write (safety.md 9).
     */
    readonly lease?: LeaseObject;
    /** The node that the caller operates on. If set, a large cluster's other Ready workers are presumed to be alive. */
    readonly subject?: Subject;
}

/** The result of probing a member's own API server. */
type MemberProbe =
    "unresponsive" | "not ready" | { readonly clusterId: string | undefined; readonly leases: readonly LeaseObject[] };

/** The result of one batch of reads, shared by all of its callers. */
interface Snapshot extends Omit<ClusterFacts, "helperController" | "members"> {
    /** etcd's own member list. The inherited field `etcdMembers` holds k0s's EtcdMember custom resources. */
    readonly members: EtcdMembers;
    /** The result of probing each member's API server, by member ID. */
    readonly memberProbes: ReadonlyMap<bigint, MemberProbe>;
}

/** Concurrent reads through the same client are batched. */
const batchedReads = new WeakMap<Kube, ReadBatcher<ViewOptions, Snapshot>>();

/** Minimum milliseconds for a read. A polling caller starts its last read after its deadline has passed. */
const MIN_READ_TIME = 1000;

/**
 * Reads the cluster's current state. Concurrent callers share one read, but never a read that began before their call.
 * Throws if the helper's etcd or API server fails or misses the deadline. Any other member that does not respond is
 * reported as `unhealthy`.
 */
export function readCluster(
    connection: ClusterConnection,
    options: ViewOptions,
    deadline: Deadline,
): Promise<ClusterFacts> {
    // After an outage, everything is read again, so that no fact is older than the others.
    const timeout = deadline.remaining;
    const read = (): Promise<ClusterFacts> => readClusterOnce(connection, options, Deadline.after(timeout));
    const attempt = (): Promise<ClusterFacts> => reportRead(connection, read, ({ members }) => members);
    return retrying(() => withoutWaiting(attempt), { waits: true, firstPause: false });
}

async function readClusterOnce(
    connection: ClusterConnection,
    options: ViewOptions,
    deadline: Deadline,
): Promise<ClusterFacts> {
    const { helperController, helperControllerFacts, kube } = connection;
    const { lease } = options;
    const timeoutError = (): TimeoutError =>
        new TimeoutError({
            stage: "inspecting the cluster",
            host: helperController.address,
            what: "no response in time",
        });
    const batcher = batchedReads.getOrInsertComputed(
        kube,
        () => new ReadBatcher((batch) => readSnapshot(connection, batch)),
    );
    const readDeadline = Deadline.after(Math.max(deadline.remaining, MIN_READ_TIME));
    try {
        const { members, memberProbes, ...otherFacts } = await awaitWithDeadline(
            readDeadline,
            batcher.read(options),
            timeoutError,
        );
        const healthOf = (id: bigint): MemberHealth =>
            isHealthy(memberProbes.get(id), helperControllerFacts.clusterId, lease) ? "healthy" : "unhealthy";
        const listedMembers = requireHelperInMembers(helperControllerFacts, members);
        return {
            helperController: helperControllerFacts,
            members: listedMembers.map((member) => toMember(member, healthOf(member.id))),
            ...otherFacts,
        };
    } catch (error) {
        connection.invalidateCache();
        throw error;
    }
}

async function readSnapshot(connection: ClusterConnection, batch: readonly ViewOptions[]): Promise<Snapshot> {
    const { kube, etcd } = connection;
    const lockLeases = batch.flatMap(({ lease }) => lease ?? []);
    const pendingStatus = etcd.status();
    const pendingMembers = etcd.members();
    const pendingControlNodes = kube.controlNodes();
    // Send these requests in sequence to reuse one connection. Opening more connections would cost the time saved.
    const pendingCustomResources = pendingControlNodes.then(async () => ({
        etcdMembers: await kube.etcdMembers(),
        mke: await kube.hasMke(),
    }));
    const pendingControllers = Promise.all([pendingMembers, pendingCustomResources]).then(
        ([{ members }, { etcdMembers }]) => ({ members: members.map(toIdentity), etcdMembers }),
    );
    const subjects = batch.map(({ subject }) => subject);
    const pendingNodes = readNodesAndHeartbeats(kube, subjects, pendingControllers);
    const readHeartbeats = async (): Promise<HeartbeatFacts> => ({
        ...(await pendingNodes),
        ...(await pendingCustomResources),
    });
    const pendingProbes = Promise.all([pendingStatus, pendingMembers, pendingControlNodes]).then(
        ([{ memberId: helperMemberId }, { members }, controlNodes]) =>
            probeAllMembers(connection, members, { helperMemberId, controlNodes, lockLeases, readHeartbeats }),
    );
    const [memberProbes, { leaderId, dbSize }, members, alarms, nodes, { etcdMembers, mke }] = await Promise.all([
        pendingProbes,
        pendingStatus,
        pendingMembers,
        etcd.alarms(),
        pendingNodes,
        pendingCustomResources,
        pendingControllers,
    ]);
    return {
        members,
        memberProbes,
        leaderId,
        alarms,
        etcdSpace: { size: dbSize, quota: etcdQuotaOf(connection.config) },
        etcdMembers,
        controlNodes: await pendingControlNodes,
        ...(await readUpgrade(connection, await pendingControlNodes)),
        ...nodes,
        mke,
    };
}

interface ProbeContext {
    readonly helperMemberId: bigint;
    readonly controlNodes: readonly ControlNodeObject[];
    /** The locks of all callers in the batch. See `ViewOptions.lease`. */
    readonly lockLeases: readonly LeaseObject[];
    readonly readHeartbeats: () => Promise<HeartbeatFacts>;
}

/** Probes the members' API servers concurrently, and returns the results by member ID. */
async function probeAllMembers(
    connection: ClusterConnection,
    members: readonly ListedEtcdMember[],
    { helperMemberId, controlNodes, lockLeases, readHeartbeats }: ProbeContext,
): Promise<Map<bigint, MemberProbe>> {
    const { kube } = connection;
    const probes = members.map(async ({ id, name, peerUrls }): Promise<[bigint, MemberProbe]> => {
        if (id === helperMemberId) return [id, await probeApiServer(kube, lockLeases)];
        const peerHosts = peerUrls.map(hostOf);
        const probe = (): Promise<MemberProbe> =>
            probeMember(connection, apiAddresses(peerHosts, controlNodes), lockLeases);
        // Avoid waiting for the full timeout on every read if the controller has stopped renewing its Leases.
        return [id, await queryMemberFailFast(kube, { id, name, peerHosts }, probe, readHeartbeats)];
    });
    return new Map(await Promise.all(probes));
}

function toIdentity({ id, name, peerUrls }: ListedEtcdMember): MemberIdentity {
    return { id, name, peerHosts: peerUrls.map(hostOf) };
}

function toMember(member: ListedEtcdMember, health: MemberHealth): Member {
    return { ...toIdentity(member), learner: member.learner, health };
}

/** Like `hostOfUrl`, but throws if the URL is invalid. */
export function hostOf(url: string): string {
    const host = hostOfUrl(url);
    if (host !== undefined) return host;
    throw new ApiError({ stage: "inspecting the cluster", what: `${JSON.stringify(url)} is not a URL` });
}

/**
 * The addresses at which a member's API server may listen: its etcd peer addresses, then the other IP addresses of any
 * ControlNode that lists one of those peer addresses. A ControlNode is never matched by name, because a name may have
 * moved to another machine (safety.md 5).
 */
export function apiAddresses(peerHosts: readonly string[], controlNodes: readonly ControlNodeObject[]): string[] {
    const matchingNodes = controlNodes.filter(({ addresses }) => haveCommonAddress(addresses, peerHosts));
    const otherAddresses = matchingNodes
        .flatMap(({ addresses }) => addresses.map(normalizeAddress))
        .filter((address) => isIP(address) !== 0);
    return [...new Set([...peerHosts, ...otherAddresses])];
}

/** The `/readyz` checks that a healthy member's API server fails, at the first of its addresses that responds. */
export async function readFailingApiChecks(
    connection: ClusterConnection,
    { controlNodes }: ClusterFacts,
    member: Member | undefined,
): Promise<string[]> {
    if (member?.health !== "healthy") return [];
    const requests = apiAddresses(member.peerHosts, controlNodes).map((address) =>
        connection.kubeAt(address, HEALTH_PROBE_TIMEOUT).failingReadyChecks(),
    );
    return Promise.any(requests).catch((failures: unknown) => {
        for (const error of (failures as AggregateError).errors) if (!isFailure(error)) throw error;
        return [];
    });
}

/** Uses the first address that responds. If none does, the member is unhealthy. */
async function probeMember(
    connection: ClusterConnection,
    addresses: readonly string[],
    leases: readonly LeaseObject[],
): Promise<MemberProbe> {
    const probes = await Promise.all(
        addresses.map((address) => probeApiServer(connection.kubeAt(address, HEALTH_PROBE_TIMEOUT), leases)),
    );
    return probes.find((probe) => probe !== "unresponsive") ?? "unresponsive";
}

/**
 * Sends the requests in sequence, because each extra connection costs an SSH channel and a TLS handshake per member.
 * The readiness check comes first: if etcd is hung, that check fails, whereas the other requests would get no response.
 */
async function probeApiServer(kube: Kube, leases: readonly LeaseObject[]): Promise<MemberProbe> {
    const ready = await recover(kube.isReady("/readyz/etcd"), "any", () => undefined);
    if (ready === undefined) return "unresponsive";
    if (!ready) return "not ready";
    const clusterId = await recover(kube.clusterId(), "any", () => undefined);
    return { clusterId, leases: await recover(readLeases(kube, leases), "any", () => []) };
}

/** Reads the given Leases from this API server. */
async function readLeases(kube: Kube, leases: readonly LeaseObject[]): Promise<readonly LeaseObject[]> {
    const [first] = leases;
    if (first === undefined) return [];
    if (leases.length > 1) return kube.leases(first.namespace, commonLabelSelector(leases));
    const servedLease = await kube.lease(first.namespace, first.name);
    return servedLease === undefined ? [] : [servedLease];
}

/** A selector for the labels that all of the Leases share. */
function commonLabelSelector([first, ...others]: readonly LeaseObject[]): string {
    return Object.entries(first?.labels ?? {})
        .filter(([key, value]) => others.every(({ labels }) => labels[key] === value))
        .map(([key, value]) => `${key}=${value}`)
        .join(",");
}

/** A member is healthy if its own API server returns this cluster's ID and the operation's Lease (safety.md 9). */
function isHealthy(probe: MemberProbe | undefined, clusterId: string, lease: LeaseObject | undefined): boolean {
    if (typeof probe !== "object" || probe.clusterId !== clusterId) return false;
    return lease === undefined || probe.leases.some((servedLease) => isSameOrRenewed(servedLease, lease));
}

/**
 * True if `servedLease` is the Lease that was written, or a later renewal of it. The resource versions are comparable:
 * revisions only increase within one etcd cluster, and no other cluster has a Lease with this holder.
 */
function isSameOrRenewed(servedLease: LeaseObject, writtenLease: LeaseObject): boolean {
    return (
        servedLease.uid === writtenLease.uid &&
        servedLease.holder === writtenLease.holder &&
        Number(servedLease.resourceVersion) >= Number(writtenLease.resourceVersion)
    );
}

/**
 * Reads the kube-system annotation that records an upgrade in progress. The request is skipped unless the controllers'
 * k0s versions differ.
 */
async function readUpgrade(
    { kube, helperControllerFacts }: ClusterConnection,
    controlNodes: ClusterFacts["controlNodes"],
): Promise<Pick<ClusterFacts, "upgrade">> {
    const hasMixedVersions = controlNodes.some(
        ({ k0sVersion }) => k0sVersion !== undefined && k0sVersion !== helperControllerFacts.k0sVersion,
    );
    return hasMixedVersions ? omitUndefined({ upgrade: parseUpgradeRecord(await kube.clusterAnnotations()) }) : {};
}
