import { defined } from "../basics/defined";
import type { Topic } from "../basics/topics";
import type { HostReport } from "./host-report";
import type { Inspection } from "./inspection";
import type { ClusterReport, MemberReport } from "./report";

/** A node that a section of the runbook may speak of; absent is what nobody could tell. */
export interface MeantNode {
    /** Of its Node, or of its resource. */
    readonly name?: string;
    /** As the file has it. */
    readonly host?: string;
    /** Of its etcd peer, or the host. */
    readonly address?: string;
    /** Hexadecimal. */
    readonly memberId?: string;
}

/** Whom a section of the runbook may speak of in this cluster. Of several, only a person can tell which it is. */
export interface Meant {
    /** Those at which the look found the topic, else all there are. */
    readonly nodes: readonly MeantNode[];
    /** Names of worker Nodes. */
    readonly workers: readonly string[];
    /** Addresses of all controllers. */
    readonly controllers: readonly string[];
    /** Healthy controllers, the one that was asked first. */
    readonly helpers: readonly MeantNode[];
    /** Names of the Leases that somebody holds, or was killed with. */
    readonly locks: readonly string[];
}

/** `node`: the one that a person says it is, by any of its names. */
export function meantBy(topic: Topic, inspection: Inspection, node?: string): Meant {
    const clusters = inspection.clusters.flatMap((cluster) => ("error" in cluster ? [] : [cluster]));
    const all = allNodes(inspection, clusters);
    const found =
        node === undefined
            ? nodesWith(topic, inspection, clusters)
            : all.filter((one) => Object.values(one).includes(node));
    const workers = inspection.hosts.filter(({ role }) => role === "worker").flatMap(({ nodeName }) => nodeName ?? []);
    const meantWorkers = workers.filter((name) => found.some((one) => one.name === name));
    const members = clusters.flatMap((cluster) => cluster.members);
    return {
        nodes: found.length > 0 || node !== undefined ? found : all,
        workers: meantWorkers.length > 0 ? meantWorkers : workers,
        controllers: members.flatMap(({ addresses }) => addresses.slice(0, 1)),
        helpers: clusters.flatMap(helpersIn),
        locks: clusters.flatMap(({ locks }) => locks.map(({ name }) => name)),
    };
}

function allNodes({ hosts }: Inspection, clusters: readonly ClusterReport[]): MeantNode[] {
    const nodes = hosts.map((host) => nodeOf(host, clusters));
    const known = nodes.map(({ memberId }) => memberId);
    const others = clusters.flatMap(({ members, ghosts }) => [...members, ...ghosts]).map(nodeOfMember);
    return [...nodes, ...others.filter(({ memberId }) => !known.includes(memberId))];
}

/** Where the look found what the section is about. */
function nodesWith(topic: Topic, { hosts }: Inspection, clusters: readonly ClusterReport[]): MeantNode[] {
    const ghosts = clusters.flatMap((cluster) => cluster.ghosts);
    if (topic === "ghost-member") return ghosts.map(nodeOfMember);
    if (topic === "unhealthy-bystander") {
        const broken = clusters.flatMap(({ members }) => members.filter(({ healthy }) => !healthy));
        return [...broken, ...ghosts].map(nodeOfMember);
    }
    return hosts.filter((host) => isRefusedFor(topic, host)).map((host) => nodeOf(host, clusters));
}

function isRefusedFor(topic: Topic, { create, update, delete: removal }: HostReport): boolean {
    return [create, update, removal].some((one) => one !== undefined && "refused" in one && one.topic === topic);
}

function nodeOf({ name, nodeName = name, host, memberId }: HostReport, clusters: readonly ClusterReport[]): MeantNode {
    const member = clusters.flatMap(({ members }) => members).find(({ id }) => id === memberId);
    return { name: nodeName, host, address: member?.addresses[0] ?? host, ...defined({ memberId }) };
}

function nodeOfMember({ name, addresses: [address], id }: MemberReport): MeantNode {
    return { ...(name !== "" && { name }), ...defined({ address }), memberId: id };
}

function helpersIn({ members, seenThrough }: ClusterReport): MeantNode[] {
    const healthy = members.filter(({ healthy }) => healthy);
    const asked = healthy.filter(({ addresses }) => addresses.includes(seenThrough));
    return [...asked, ...healthy.filter((one) => !asked.includes(one))].map(nodeOfMember);
}
