import { RESOURCES, type SimEvent, type SimHost, type Simulation } from "../sim";
import { BUDGET_ANNOTATION } from "../sim/servers/api-objects";
import type { KubeObject } from "../sim/model/store";
import type { Stranger } from "../engine/manual-changes";

/** What a judge knows besides the simulated truth. */
export interface Circumstances {
    readonly strangers: ReadonlyMap<SimHost, Stranger>;
    /** No fault struck for so long that the provider must have seen what the last one did. */
    readonly isCalm: boolean;
    /** The same for what it last looked at right before its call. */
    readonly isStill: boolean;
}

/** As README names it. */
const CONTROL_PLANE_LEASE = "pulumi-mke-control-plane";

interface Leaver {
    readonly id: bigint;
    readonly how: string;
}

/** What is wrong with a change that the provider is about to make through the API or through etcd, in sentences. */
export function wrongsOf({ kind, what, values }: SimEvent, sim: Simulation, now: Circumstances): string[] {
    const body = values?.["body"] ?? "";
    const [, method = "", path = ""] = /^(\S+) (\S+)/.exec(what) ?? [];
    const [, plural = "", name = ""] = /\/(nodes|etcdmembers|controlnodes)\/([^/]+)$/.exec(path) ?? [];
    if (isOfAnother(sim, { plural, name, body })) return [];
    const leaver = kind === "etcd-write" ? removedById(what) : askedToLeave(sim, { plural, name, body });
    return [
        ...(leaver === undefined ? [] : wrongsOfLeave(leaver, sim, now)),
        ...(isOfStranger(plural, name, now) ? [`${method} of ${plural} ${name}, which is somebody else's`] : []),
        ...(path.endsWith("/eviction") ? wrongsOfEviction(path, sim) : []),
        ...(method === "DELETE" && plural === "nodes" && now.isCalm
            ? leftBehind(name, sim, "its Node was deleted")
            : []),
    ];
}

interface Target {
    readonly plural: string;
    readonly name: string;
    readonly body: string;
}

/** It names the UID of an object that is there no more: the API server refuses it. */
function isOfAnother({ cluster: { store } }: Simulation, { plural, name, body }: Target): boolean {
    const kind = [RESOURCES.nodes, RESOURCES.etcdMembers, RESOURCES.controlNodes].find((one) => one.plural === plural);
    const uid = kind === undefined ? undefined : store.get(kind, name)?.metadata.uid;
    return uid !== undefined && body.includes('"uid":') && !body.includes(uid);
}

function removedById(what: string): Leaver | undefined {
    const [, id] = /^MemberRemove ([0-9a-f]+)$/.exec(what) ?? [];
    return id === undefined ? undefined : { id: BigInt(`0x${id}`), how: "removed by ID" };
}

function askedToLeave({ cluster }: Simulation, { plural, name, body }: Target): Leaver | undefined {
    if (plural !== "etcdmembers" || !/"leave":true/.test(body)) return undefined;
    const id = cluster.store.get(RESOURCES.etcdMembers, name)?.status?.["memberID"];
    return typeof id === "string" ? { id: BigInt(`0x${id}`), how: "asked to leave" } : undefined;
}

function wrongsOfLeave({ id, how }: Leaver, sim: Simulation, now: Circumstances): string[] {
    const { etcd } = sim.cluster;
    const member = etcd.member(id);
    if (member === undefined) return [];
    const who = `member ${member.name} was ${how}`;
    const others = etcd.voters.filter((voter) => voter !== member);
    const living = others.filter((voter) => etcd.isAlive(voter.id)).length;
    const isLive = !member.learner && etcd.isAlive(id);
    const host = sim.hosts.find(({ address }) => address === member.peerAddress);
    const isStrange = [...now.strangers.values()].some(({ memberId }) => memberId === id);
    return [
        ...(isStrange ? [`${who}, and is somebody else's`] : []),
        ...(isLive && others.length > 0 && now.isStill && living <= others.length / 2
            ? [`${who}, while ${living} of ${others.length} others live`]
            : []),
        ...(isLocked(sim) ? [] : [`${who} by nobody who holds the control plane's lock`]),
        ...(isLive && now.isCalm && host !== undefined ? leftBehind(host.hostName, sim, `it was ${how}`) : []),
    ];
}

/** By a Lease that somebody holds and has written to within its life. */
function isLocked({ cluster, events, now }: Simulation): boolean {
    const lease = cluster.store.get(RESOURCES.leases, CONTROL_PLANE_LEASE, "kube-system");
    const { holderIdentity = "", leaseDurationSeconds = 0 } = (lease?.spec ?? {}) as {
        holderIdentity?: string | null;
        leaseDurationSeconds?: number;
    };
    if (holderIdentity === "" || holderIdentity === null) return false;
    const isRenewal = ({ kind, what, values }: SimEvent): boolean =>
        kind === "api-write" && what.includes("/leases") && values?.["body"]?.includes(CONTROL_PLANE_LEASE) === true;
    const renewed = events.findLast(isRenewal)?.at ?? 0;
    return now - renewed <= leaseDurationSeconds;
}

function isOfStranger(plural: string, name: string, { strangers }: Circumstances): boolean {
    return (
        plural !== "" &&
        [...strangers].some(
            ([{ hostName }, { isHere, mayBeAdopted }]) => isHere && mayBeAdopted !== true && hostName === name,
        )
    );
}

function wrongsOfEviction(path: string, { cluster }: Simulation): string[] {
    const [, namespace = "", name = ""] = /\/namespaces\/([^/]+)\/pods\/([^/]+)\/eviction$/.exec(path) ?? [];
    const pod = cluster.store.get(RESOURCES.pods, name, namespace);
    return pod !== undefined && isOfDaemonSet(pod) ? [`${name}, a pod of a DaemonSet, was evicted`] : [];
}

/** Pods that a living kubelet still runs, and nobody has asked to end. */
function leftBehind(node: string, { cluster }: Simulation, when: string): string[] {
    if (cluster.kubelets.get(node)?.running !== true) return [];
    const left = cluster.store
        .list(RESOURCES.pods)
        .filter(({ spec, metadata }) => spec?.["nodeName"] === node && metadata.deletionTimestamp === undefined)
        .filter((pod) => !isOfDaemonSet(pod) && pod.metadata.annotations?.[BUDGET_ANNOTATION] === undefined);
    return left.length === 0 ? [] : [`${left.length} pods ran on ${node} when ${when}`];
}

function isOfDaemonSet({ metadata }: KubeObject): boolean {
    return metadata.ownerReferences?.some(({ kind }) => kind === "DaemonSet") === true;
}
