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
import { type EtcdMemberSeen, membersWith } from "./members";
import type { Heartbeats } from "../model/heartbeats";
import { askUnlessDead } from "./silent-members";
import { defined } from "../basics/defined";
import { upgradeRecordIn } from "../model/upgrade";

/**
 * Milliseconds for one answer of a member's API server. A hung etcd answers 500 after 2 s (observed.md 6); a host without CPU to
 * spare takes several seconds for a healthy answer, which must not look like a lost quorum.
 */
const HEALTH_LIMIT = 10_000;
/** Namespace of the Leases of kubelets, each named as its Node, and of k0s's controllers. */
export const NODE_LEASES = "kube-node-lease";

export interface ViewOptions {
    /** Our lock as last written: during an operation, a healthy member's API server must show it (safety.md 9). */
    readonly lease?: LeaseObject;
}

/** A member as its own API server speaks for it. `silent`: nobody answers there. */
type Witness =
    "silent" | "not ready" | { readonly clusterId: string | undefined; readonly leases: readonly LeaseObject[] };

/** What one round of questions found, whoever asked. */
interface Seen extends Omit<ClusterFacts, "helper" | "members"> {
    readonly members: EtcdMembers;
    readonly witnesses: ReadonlyMap<bigint, Witness>;
}

/** Of each way into a cluster, known by its client: all that look through it at the same time look once. */
const looking = new WeakMap<Kube, Rounds<LeaseObject | undefined, Seen>>();

/** The last look of a wait begins when the wait is over: it has that long all the same. Milliseconds. */
const LOOK_AT_LEAST = 1000;

/**
 * Looks at everything at once, without any cache: what it answers was asked for after the call, but one look serves all that
 * wait for it. Fails when the helper's own etcd or API cannot answer, or not before the deadline; a member that cannot be asked
 * is `unhealthy`.
 */
export async function readCluster(
    connection: ClusterConnection,
    { lease }: ViewOptions,
    deadline: Deadline,
): Promise<ClusterFacts> {
    const { helper, helperFacts, kube } = connection;
    const late = (): TimeoutError =>
        new TimeoutError({ stage: "inspecting the cluster", host: helper.address, what: "no response in time" });
    const rounds = looking.get(kube) ?? new Rounds((leases) => see(connection, leases));
    looking.set(kube, rounds);
    const end = Deadline.after(Math.max(deadline.remaining, LOOK_AT_LEAST));
    try {
        const { members, witnesses, ...seen } = await before(end, rounds.ask(lease), late);
        const healthOf = (id: bigint): MemberHealth =>
            isProven(witnesses.get(id), helperFacts.clusterId, lease) ? "healthy" : "unhealthy";
        const listed = membersWith(helperFacts, members);
        return { helper: helperFacts, members: listed.map((member) => toMember(member, healthOf(member.id))), ...seen };
    } catch (error) {
        connection.doubt();
        throw error;
    }
}

async function see(connection: ClusterConnection, leases: readonly (LeaseObject | undefined)[]): Promise<Seen> {
    const { kube, etcd } = connection;
    const wanted = leases.filter((lease) => lease !== undefined);
    const [status, members, controlNodes] = [etcd.status(), etcd.members(), kube.controlNodes()];
    // One after the other over one connection: to make another one takes as long.
    const others = controlNodes.then(async () => ({ etcdMembers: await kube.etcdMembers(), mke: await kube.hasMke() }));
    const kubelets = readNodes(kube);
    const beats = async (): Promise<Heartbeats> => ({ ...(await kubelets), ...(await others) });
    const witnesses = Promise.all([status, members, controlNodes]).then(async ([{ memberId }, list, objects]) => {
        const asked = list.members.map(async ({ id, name, peerUrls }) => {
            if (id === memberId) return [id, await askOne(kube, wanted)] as const;
            const peerHosts = peerUrls.map(hostOf);
            const ask = (): Promise<Witness> => askMember(connection, apiAddresses(peerHosts, objects), wanted);
            return [id, await askUnlessDead(kube, { id, name, peerHosts }, ask, beats)] as const;
        });
        return new Map(await Promise.all(asked));
    });
    const [found, { leaderId, dbSize }, list, alarms, nodes, { etcdMembers, mke }] = await Promise.all([
        witnesses,
        status,
        members,
        etcd.alarms(),
        kubelets,
        others,
    ]);
    return {
        members: list,
        witnesses: found,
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

/** With the moment of these answers: those for the members may take seconds longer. */
async function readNodes(kube: Kube): Promise<Pick<ClusterFacts, "nodes" | "heartbeats" | "now">> {
    const [nodes, leases] = await Promise.all([kube.nodes(), kube.leases(NODE_LEASES)]);
    const renewed = leases.map(({ name, renewTime }) => [name, Date.parse(renewTime)] as const);
    const heartbeats = Object.fromEntries(renewed.filter(([, time]) => !Number.isNaN(time)));
    return { nodes, heartbeats, now: kube.now() };
}

function toMember({ id, name, peerUrls, learner }: EtcdMemberSeen, health: MemberHealth): Member {
    return { id, name, peerHosts: peerUrls.map(hostOf), learner, health };
}

/** Host part of a URL, without brackets and zone of an IPv6 address: Go's URLs may have one, JavaScript's may not. */
export function hostOf(url: string): string {
    const plain = url.replace(/%[^\]]*(?=\])/, "");
    if (URL.canParse(plain)) return new URL(plain).hostname.replace(/^\[|\]$/g, "");
    throw new ApiError({ stage: "inspecting the cluster", what: `${JSON.stringify(url)} is not a URL` });
}

/**
 * Where a member's API server may listen: at its peer address, else at the other addresses of the ControlNode that has the
 * same one. Never by name: a name may have moved to another machine (safety.md 5).
 */
export function apiAddresses(peerHosts: readonly string[], controlNodes: readonly ControlNodeObject[]): string[] {
    const own = controlNodes.filter(({ addresses }) => shareAddress(addresses, peerHosts));
    const others = own
        .flatMap(({ addresses }) => addresses.map(normalAddress))
        .filter((address) => isIP(address) !== 0);
    return [...new Set([...peerHosts, ...others])];
}

/** The first address where a server answers decides; where none does, the member is not healthy. */
async function askMember(
    connection: ClusterConnection,
    addresses: readonly string[],
    leases: readonly LeaseObject[],
): Promise<Witness> {
    const answers = await Promise.all(
        addresses.map((address) => askOne(connection.kubeAt(address, HEALTH_LIMIT), leases)),
    );
    return answers.find((one) => one !== "silent") ?? "silent";
}

/**
 * One question after the other, over one connection: each further one costs a channel and a handshake, for every member. A hung
 * etcd answers only the first, with a failure.
 */
async function askOne(kube: Kube, leases: readonly LeaseObject[]): Promise<Witness> {
    const ready = await kube.isReady("/readyz/etcd").catch(() => undefined);
    if (ready === undefined) return "silent";
    if (!ready) return "not ready";
    const clusterId = await kube.clusterId().catch(() => undefined);
    return { clusterId, leases: await shownLeases(kube, leases).catch(() => []) };
}

/** Those of them that the API server shows. */
async function shownLeases(kube: Kube, leases: readonly LeaseObject[]): Promise<readonly LeaseObject[]> {
    const [first] = leases;
    if (first === undefined) return [];
    if (leases.length > 1) return kube.leases(first.namespace, selectorFor(leases));
    const shown = await kube.lease(first.namespace, first.name);
    return shown === undefined ? [] : [shown];
}

/** The labels that all of them have. */
function selectorFor([first, ...others]: readonly LeaseObject[]): string {
    return Object.entries(first?.labels ?? {})
        .filter(([key, value]) => others.every(({ labels }) => labels[key] === value))
        .map(([key, value]) => `${key}=${value}`)
        .join(",");
}

/** Through that member's own API server (safety.md 9). */
function isProven(witness: Witness | undefined, clusterId: string, lease: LeaseObject | undefined): boolean {
    if (typeof witness !== "object" || witness.clusterId !== clusterId) return false;
    return lease === undefined || witness.leases.some((shown) => shows(shown, lease));
}

/** It may have been renewed since: revisions of one etcd only grow, and another cluster has not our holder at all. */
function shows(shown: LeaseObject, written: LeaseObject): boolean {
    return (
        shown.uid === written.uid &&
        shown.holder === written.holder &&
        Number(shown.resourceVersion) >= Number(written.resourceVersion)
    );
}

/** The record matters, and costs a request, only while versions differ. */
async function readUpgrade(
    { kube, helperFacts }: ClusterConnection,
    controlNodes: ClusterFacts["controlNodes"],
): Promise<Pick<ClusterFacts, "upgrade">> {
    const isMixed = controlNodes.some(
        ({ k0sVersion }) => k0sVersion !== undefined && k0sVersion !== helperFacts.k0sVersion,
    );
    return isMixed ? defined({ upgrade: upgradeRecordIn(await kube.clusterAnnotations()) }) : {};
}
