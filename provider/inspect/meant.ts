import { defined } from "../basics/defined";
import type { Topic } from "../basics/topics";
import type { HostReport } from "./host-report";
import type { Inspection } from "./inspection";
import type { ClusterReport, MemberReport } from "./report";

/** A node that a runbook section may refer to. Fields that could not be determined are absent. */
export interface TargetNode {
    /** The name of its Node, or else of its resource. */
    readonly name?: string;
    /** The address as given in the hosts file. */
    readonly host?: string;
    /** Its etcd peer address, or else `host`. */
    readonly address?: string;
    /** The etcd member ID, in hexadecimal. */
    readonly memberId?: string;
}

/**
 * Values from this cluster for the placeholders in a runbook section's commands. If there are several candidates, the
 * user must choose.
 */
export interface TopicTargets {
    /** The nodes that have the problem that the section describes; all nodes if none has it. */
    readonly nodes: readonly TargetNode[];
    /** Names of worker Nodes. */
    readonly workers: readonly string[];
    /** Addresses of all controllers. */
    readonly controllers: readonly string[];
    /** Healthy controllers to run commands on, starting with the one that the inspection used. */
    readonly helpers: readonly TargetNode[];
    /** Names of the lock Leases that are held, including those left by a killed run. */
    readonly locks: readonly string[];
}

/**
 * Finds the values for the runbook section `topic`. `node` is the user's choice of node: a name, an address or a member
 * ID.
 */
export function targetsOfTopic(topic: Topic, inspection: Inspection, node?: string): TopicTargets {
    const clusters = inspection.clusters.flatMap((cluster) => ("error" in cluster ? [] : [cluster]));
    const all = allNodes(inspection, clusters);
    const found =
        node === undefined
            ? nodesWith(topic, inspection, clusters)
            : all.filter((one) => Object.values(one).includes(node));
    const workers = inspection.hosts.filter(({ role }) => role === "worker").flatMap(({ nodeName }) => nodeName ?? []);
    const affectedWorkers = workers.filter((name) => found.some((one) => one.name === name));
    const members = clusters.flatMap((cluster) => cluster.members);
    return {
        nodes: found.length > 0 || node !== undefined ? found : all,
        workers: affectedWorkers.length > 0 ? affectedWorkers : workers,
        controllers: members.flatMap(({ addresses }) => addresses.slice(0, 1)),
        helpers: clusters.flatMap(helpersIn),
        locks: clusters.flatMap(({ locks }) => locks.map(({ name }) => name)),
    };
}

function allNodes({ hosts }: Inspection, clusters: readonly ClusterReport[]): TargetNode[] {
    const nodes = hosts.map((host) => nodeOf(host, clusters));
    const known = nodes.map(({ memberId }) => memberId);
    const others = clusters.flatMap(({ members, ghosts }) => [...members, ...ghosts]).map(nodeOfMember);
    return [...nodes, ...others.filter(({ memberId }) => !known.includes(memberId))];
}

/** The nodes on which the inspection found the problem `topic`. */
function nodesWith(topic: Topic, { hosts }: Inspection, clusters: readonly ClusterReport[]): TargetNode[] {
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

function nodeOf({ name, nodeName = name, host, memberId }: HostReport, clusters: readonly ClusterReport[]): TargetNode {
    const member = clusters.flatMap(({ members }) => members).find(({ id }) => id === memberId);
    return { name: nodeName, host, address: member?.addresses[0] ?? host, ...defined({ memberId }) };
}

function nodeOfMember({ name, addresses: [address], id }: MemberReport): TargetNode {
    return { ...(name !== "" && { name }), ...defined({ address }), memberId: id };
}

function helpersIn({ members, seenThrough }: ClusterReport): TargetNode[] {
    const healthy = members.filter(({ healthy }) => healthy);
    const asked = healthy.filter(({ addresses }) => addresses.includes(seenThrough));
    return [...asked, ...healthy.filter((one) => !asked.includes(one))].map(nodeOfMember);
}
