/**
 * `pulumi-mke explain <topic>` prints a section of the troubleshooting runbook (docs/runbook.md). The section's
 * commands have placeholders, for example for an etcd member ID. If the user passes a "hosts file" that lists the
 * cluster's nodes, the CLI inspects those nodes. This file picks the placeholders' values from the result of that
 * inspection.
 */
import { omitUndefined } from "../basics/omit-undefined";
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

/** The candidate values for each kind of placeholder. If there are several candidates, the user must choose. */
export interface RunbookTargets {
    /** The node that the user chose, or else the nodes with the section's problem, or else all nodes. */
    readonly nodes: readonly TargetNode[];
    /** Names of worker Nodes. */
    readonly workers: readonly string[];
    /** Addresses of all controllers. */
    readonly controllers: readonly string[];
    /** Healthy controllers to run commands on, starting with the one that the inspection used. */
    readonly helpers: readonly TargetNode[];
    /** Names of the Leases that pulumi-mke holds as locks, including locks left by a killed run. */
    readonly locks: readonly string[];
}

/**
 * Finds the values for the runbook section `topic`. `node` is the user's choice of node: a name, an address or a member
 * ID.
 */
export function findRunbookTargets(topic: Topic, inspection: Inspection, node?: string): RunbookTargets {
    const clusters = inspection.clusters.flatMap((cluster) => ("error" in cluster ? [] : [cluster]));
    const candidates = listAllNodes(inspection, clusters);
    const matchingNodes =
        node === undefined
            ? findAffectedNodes(topic, inspection, clusters)
            : candidates.filter((candidate) => Object.values(candidate).includes(node));
    const workers = inspection.hosts.filter(({ role }) => role === "worker");
    const affectedWorkers = workers.filter(({ host }) => matchingNodes.some((candidate) => candidate.host === host));
    const members = clusters.flatMap((cluster) => cluster.members);
    return {
        nodes: matchingNodes.length > 0 || node !== undefined ? matchingNodes : candidates,
        workers: (affectedWorkers.length > 0 ? affectedWorkers : workers).flatMap(({ nodeName }) => nodeName ?? []),
        controllers: members.flatMap(({ addresses }) => addresses.slice(0, 1)),
        helpers: clusters.flatMap(listHealthyControllers),
        locks: clusters.flatMap(({ locks }) => locks.map(({ name }) => name)),
    };
}

function listAllNodes({ hosts }: Inspection, clusters: readonly ClusterReport[]): TargetNode[] {
    const nodes = hosts.map((host) => targetFromHost(host, clusters));
    const hostMemberIds = nodes.map(({ memberId }) => memberId);
    // `ghosts` are etcd members without a running controller.
    const memberNodes = clusters.flatMap(({ members, ghosts }) => [...members, ...ghosts]).map(targetFromMember);
    return [...nodes, ...memberNodes.filter(({ memberId }) => !hostMemberIds.includes(memberId))];
}

/** The nodes on which the inspection found the problem `topic`. */
function findAffectedNodes(topic: Topic, { hosts }: Inspection, clusters: readonly ClusterReport[]): TargetNode[] {
    const ghosts = clusters.flatMap((cluster) => cluster.ghosts);
    if (topic === "ghost-member") return ghosts.map(targetFromMember);
    // This topic covers an operation on one node that is blocked because another node is unhealthy.
    if (topic === "unhealthy-bystander") {
        const unhealthyMembers = clusters.flatMap(({ members }) => members.filter(({ healthy }) => !healthy));
        return [...unhealthyMembers, ...ghosts].map(targetFromMember);
    }
    return hosts.filter((host) => isRefusedFor(topic, host)).map((host) => targetFromHost(host, clusters));
}

/** True if the inspection predicts that an operation on the host would be refused because of the problem `topic`. */
function isRefusedFor(topic: Topic, { create, update, delete: removal }: HostReport): boolean {
    return [create, update, removal].some(
        (result) => result !== undefined && "refused" in result && result.topic === topic,
    );
}

function targetFromHost(
    { name, nodeName = name, host, memberId }: HostReport,
    clusters: readonly ClusterReport[],
): TargetNode {
    const member = clusters.flatMap(({ members }) => members).find(({ id }) => id === memberId);
    return { name: nodeName, host, address: member?.addresses[0] ?? host, ...omitUndefined({ memberId }) };
}

function targetFromMember({ name, addresses: [address], id }: MemberReport): TargetNode {
    return { ...(name !== "" && { name }), ...omitUndefined({ address }), memberId: id };
}

/** The controller through which the cluster was inspected (`seenThrough`) comes first. */
function listHealthyControllers({ members, seenThrough }: ClusterReport): TargetNode[] {
    const healthy = members.filter(({ healthy }) => healthy);
    const connectedMembers = healthy.filter(({ addresses }) => addresses.includes(seenThrough));
    return [...connectedMembers, ...healthy.filter((member) => !connectedMembers.includes(member))].map(
        targetFromMember,
    );
}
