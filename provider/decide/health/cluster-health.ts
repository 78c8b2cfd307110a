/**
 * Checks that the rest of the cluster is healthy before an operation changes a node. The check covers etcd, the
 * readiness of the Nodes, and the controllers' k0s versions.
 *
 * A "member" is an entry in etcd's member list. EtcdMember and ControlNode are custom resources that k0s creates for
 * each controller.
 */
import { type Classification, classify, type Concern } from "../../basics/concerns";
import { adviceToPaste } from "../../basics/message";
import { adviceText } from "../../basics/errors";
import { type ClusterFacts, type Member, memberIdToHex, type NodeObject } from "../../model/cluster";
import { haveCommonAddress } from "../../model/addresses";
import type { NodeInputs } from "../../model/inputs";
import { replaceDeadMachineAdvice } from "../../model/waivers";
import { findGhostReason } from "../../model/membership/ghost";
import { isNodeOfMember } from "../../model/membership/node-identity";
import { DEAD_AFTER_MS, heartbeatAge } from "../../model/membership/heartbeats";
import type { Obstacle } from "../../model/checks/obstacle";
import { MISSED_RESTORE_ANNOTATION } from "../../model/recovery/restore";
import { listUnfinishedUpdates } from "../../model/rollout/rollout-turn";
import { areWithinSkew } from "../upgrade/controller-versions";
import { assessLiveness, isBrieflyNotReady } from "../dead-nodes/liveness";
import { isWipedMember, isWipedNode, rebuildAdvice } from "../dead-nodes/wiped-nodes";
import { isUnmanaged } from "./autoscaled";
import { type CheckPurpose, isWorker, nodesThatCount } from "./other-nodes";
import { awaitsNetwork, describeNotReady } from "./readiness";
import { REMOVE_BEFORE_JOIN_ADVICE } from "../etcd/quorum";

const CNI_ADVICE = 'If this program installs the CNI after the nodes, set `waitFor: "registered"` on this resource.';

const REFRESH_ADVICE =
    "If a node is down but its host responds, `pulumi up --refresh` in its stack repairs or rebuilds it.";

/** The nodes and members that the health check ignores, such as those that the operation itself changes. */
export interface HealthExemptions {
    readonly nodeNames: readonly string[];
    readonly memberIds: readonly bigint[];
    /** Selects the Nodes that count. Default "join". */
    readonly purpose?: CheckPurpose;
    /** Nodes that are locked by another operation that may or may not still be running. The check waits for them. */
    readonly unconfirmedNodeNames?: readonly string[];
    /** Another operation is changing the control plane, so problems of etcd members may be transient. */
    readonly isControlPlaneChanging?: boolean;
    /** How many other workers may be NotReady: a count, or a percentage of all workers. Default 0. */
    readonly maxNotReadyWorkers?: number | string;
    /** Nodes that have no pod network yet do not count. */
    readonly ignoresMissingNetwork?: boolean;
}

/** Applies `waitFor` and `preflight.maxNotReadyWorkers`, unless the operation sets its own limit. */
export function withNodeTolerance(
    exemptions: HealthExemptions,
    { preflight, waitFor }: Pick<NodeInputs, "preflight" | "waitFor">,
): HealthExemptions {
    return {
        maxNotReadyWorkers: preflight.maxNotReadyWorkers ?? 0,
        ignoresMissingNetwork: waitFor === "registered",
        ...exemptions,
    };
}

export interface Problem extends Classification {
    /** One clause, without times or counters. */
    readonly what: string;
    /** The problem should resolve by itself, so the caller waits instead of failing. */
    readonly transient: boolean;
    /** The problem concerns a Node, not etcd. */
    readonly isNodeProblem?: true;
    /** The node's host no longer has k0s, so nothing but its rebuild ends the problem. */
    readonly isWiped?: boolean;
    readonly advice?: readonly string[];
    /** Set if only a change to certain nodes can end the problem. */
    readonly obstacle?: Obstacle;
    /** The node whose unfinished restart is the problem. */
    readonly restartedNode?: string;
}

/** The classification of the first problem that has one. */
export function classifyProblems(problems: readonly Problem[]): Classification {
    return classify(problems.find(({ concern }) => concern !== undefined));
}

/** The advice of all problems, without duplicates. */
export function collectAdvice(problems: readonly Problem[]): string[] {
    return [...new Set(problems.flatMap(({ advice }) => advice ?? []))];
}

/** The problems that prevent an operation from starting. Empty if the cluster is stable. */
export function clusterProblems(cluster: ClusterFacts, exemptions: HealthExemptions): Problem[] {
    const memberIssues = cluster.members
        .filter((member) => !exemptions.memberIds.includes(member.id))
        .flatMap((member) => memberProblems(member, cluster));
    return [
        ...etcdProblems(cluster),
        ...memberIssues.map((problem) =>
            exemptions.isControlPlaneChanging === true ? { ...problem, transient: true } : problem,
        ),
        ...leavingMemberProblems(cluster, exemptions),
        ...nodeProblems(cluster, exemptions),
        ...versionProblems(cluster, exemptions),
    ];
}

function etcdProblems({ leaderId, alarms, etcdMembers, nodes }: ClusterFacts): Problem[] {
    // Only the rollback of an interrupted restart disarms an alarm (safety.md 39).
    const restarted = [...etcdMembers, ...nodes.filter((node) => etcdMembers.some(({ name }) => name === node.name))]
        .filter((object) => listUnfinishedUpdates(object).includes("restart"))
        .map(({ name }) => name);
    return [
        ...(leaderId === undefined ? [{ what: "etcd has no leader", transient: true } as const] : []),
        ...alarms.map((alarm) => ({
            ...persistentProblem(`etcd alarm ${alarm}`, "unhealthy-bystander"),
            obstacle: { nodes: restarted, tolerated: restarted.length - 1 },
        })),
    ];
}

function memberProblems(member: Member, cluster: ClusterFacts): Problem[] {
    const memberLabel = `etcd member ${describeMember(member)}`;
    const ghostReason = findGhostReason(member, cluster);
    if (ghostReason !== undefined) return [persistentProblem(`${memberLabel} ${ghostReason}`, "ghost-member")];
    if (member.learner) return [persistentProblem(`${memberLabel} is a learner`, "unhealthy-bystander")];
    if (member.health === "healthy") return [];
    const healthText = member.health === "unhealthy" ? "is not healthy" : "could not be confirmed healthy";
    const isWiped = isWipedMember(member.id, cluster);
    return [
        {
            ...persistentProblem(`${memberLabel} ${healthText}`, "unhealthy-bystander"),
            isWiped,
            advice: isWiped ? [rebuildAdvice(cluster)] : [REFRESH_ADVICE, deadControllerAdvice(cluster)],
            ...((isWiped || heartbeatAge(member, cluster) >= DEAD_AFTER_MS) && {
                obstacle: { nodes: [member.name.toLowerCase()], tolerated: 0 },
            }),
        },
    ];
}

function deadControllerAdvice({ members }: ClusterFacts): string {
    const hosts = members.filter(({ health }) => health !== "healthy").flatMap(({ peerHosts }) => peerHosts);
    return `${REMOVE_BEFORE_JOIN_ADVICE}\n${replaceDeadMachineAdvice("a controller's machine", hosts)}`;
}

/** Formats a member's name, address and ID: `c3 at 10.0.0.3 (8e9e05c52164694d)`. */
export function describeMember({ id, name, peerHosts }: Pick<Member, "id" | "name" | "peerHosts">): string {
    return `${name === "" ? "<unnamed>" : name} at ${peerHosts.join(", ")} (${memberIdToHex(id)})`;
}

function leavingMemberProblems({ members, etcdMembers }: ClusterFacts, exemptions: HealthExemptions): Problem[] {
    const ids = new Set(members.map((member) => member.id));
    return etcdMembers
        .filter(({ leave, memberId }) => leave && memberId !== undefined && ids.has(memberId))
        .filter(({ memberId }) => memberId !== undefined && !exemptions.memberIds.includes(memberId))
        .map(({ name }) => ({
            what: `EtcdMember ${name} is leaving`,
            transient: true,
            concern: "concurrent-change",
            topic: "leave-in-progress",
        }));
}

/** Reports the NotReady Nodes. Workers are reported only if more of them are NotReady than `maxNotReadyWorkers`. */
function nodeProblems(cluster: ClusterFacts, exemptions: HealthExemptions): Problem[] {
    const { nodes } = cluster;
    const workers = new Set(nodes.filter((node) => isWorker(node, cluster)));
    const isTransient = (node: NodeObject): boolean =>
        isBrieflyNotReady(node, cluster) ||
        exemptions.unconfirmedNodeNames?.includes(node.name) === true ||
        // Another operation may be removing this controller even if the lock does not say so yet, because an operation
        // records its target in the lock only after it has taken a backup.
        (exemptions.isControlPlaneChanging === true && !workers.has(node));

    const isExempt = (node: NodeObject): boolean =>
        exemptions.nodeNames.includes(node.name) ||
        hasNoHeartbeatSinceRestore(node, cluster) ||
        (exemptions.ignoresMissingNetwork === true && awaitsNetwork(node));

    const notReady = nodesThatCount(cluster, exemptions.purpose ?? "join").filter(
        (node) => !node.ready && !isExempt(node),
    );
    const notReadyWorkers = notReady.filter((node) => workers.has(node));
    const limit = notReadyWorkerLimit(exemptions, workers.size);
    // Waiting helps if the limit would be met once the workers with a transient problem have recovered.
    const mayFallWithinLimit = notReadyWorkers.filter((node) => !isTransient(node)).length <= limit;
    const reportedNodes = notReadyWorkers.length > limit ? notReady : notReady.filter((node) => !workers.has(node));
    const obstacle = { nodes: listDeadWorkers(notReadyWorkers, cluster), tolerated: limit };
    return reportedNodes.map((node) => {
        const what = describeNotReady(node);
        const transient = isTransient(node) || (workers.has(node) && mayFallWithinLimit);
        const advice: string[] = [];
        if (awaitsNetwork(node)) advice.push(CNI_ADVICE);
        const isWiped = isWipedNode(node, cluster);
        const isStale = !isWiped && isDeletableDeadNode(node, cluster);
        if (isWiped) advice.push(rebuildAdvice(cluster));
        if (isStale && !isUnmanaged(node)) advice.push(REFRESH_ADVICE);
        if (workers.has(node)) advice.push(toleranceAdvice(notReadyWorkers.length));
        if (isStale) advice.push(staleNodeAdvice(node));
        return {
            what,
            transient,
            ...classify("unhealthy-bystander"),
            isNodeProblem: true,
            isWiped,
            advice,
            ...(workers.has(node) && { obstacle }),
        };
    });
}

/** Empty while a controller is unhealthy, because its repair may bring the workers back. */
export function listDeadWorkers(workers: readonly NodeObject[], cluster: ClusterFacts): string[] {
    if (cluster.members.some(({ health }) => health !== "healthy")) return [];
    return workers
        .filter((node) => isDeletableDeadNode(node, cluster) && !isBrieflyNotReady(node, cluster))
        .map(({ name }) => name);
}

/**
 * True for a worker that has sent no heartbeat since the cluster was restored from a backup. The restore annotates each
 * worker that it cannot reach with the time of the worker's last heartbeat.
 *
 * Such a worker must not block controllers from joining. The worker recovers when its update points the kubelet at a
 * current API server, and that update runs only after the controllers have joined.
 */
function hasNoHeartbeatSinceRestore({ name, annotations }: NodeObject, { heartbeats }: ClusterFacts): boolean {
    return annotations[MISSED_RESTORE_ANNOTATION] === String(heartbeats[name] ?? 0);
}

function notReadyWorkerLimit({ maxNotReadyWorkers = 0 }: HealthExemptions, workerCount: number): number {
    if (typeof maxNotReadyWorkers === "number") return maxNotReadyWorkers;
    return Math.floor((workerCount * Number.parseInt(maxNotReadyWorkers, 10)) / 100);
}

function toleranceAdvice(count: number): string {
    return adviceText([
        adviceToPaste(
            "To continue despite NotReady workers, set this on the resource or its component:",
            `preflight: { maxNotReadyWorkers: ${count} }`,
        ),
        "If you deleted a standalone resource, restore it for one `pulumi up` to store the setting.",
    ]);
}

/** True for a dead Node that the user can delete. Deleting it would not help while etcd still lists its member. */
function isDeletableDeadNode(node: NodeObject, cluster: ClusterFacts): boolean {
    const isMember = cluster.members.some((member) => isNodeOfMember(node, member));
    return !isMember && assessLiveness({ node, member: undefined }, cluster).livenessState === "dead";
}

/**
 * Advice for the Node of a wiped or deleted machine. Such a Node may remain even after its Pulumi resource has been
 * deleted (node-matrix.md, scenarios 0a and 1).
 */
function staleNodeAdvice({ name }: NodeObject): string {
    return (
        `The kubelet of Node ${name} has stopped: if its machine is gone, or was wiped and has no resource, run \`kubectl delete node ${name}\`. ` +
        "Deleting a Node prevents moving its local volumes."
    );
}

/**
 * Reports controllers whose k0s version differs from that of `helperController`, the controller through which the
 * cluster was read. While pulumi-mke upgrades the controllers, all versions of that upgrade are allowed. So are any
 * versions within k0s's skew, except on MKE, whose upgrades only mkectl can finish. Ignores the ControlNodes of former
 * members, which k0s never deletes.
 */
export function versionProblems(
    { controlNodes, members, helperController, upgrade, mke }: ClusterFacts,
    exemptions: HealthExemptions,
): Problem[] {
    const allowedVersions =
        upgrade?.versions.includes(helperController.k0sVersion) === true
            ? upgrade.versions
            : [helperController.k0sVersion];
    const peers = members.flatMap((member) => member.peerHosts);
    const otherControllers = controlNodes.filter(
        ({ name, addresses }) => !exemptions.nodeNames.includes(name) && haveCommonAddress(addresses, peers),
    );
    const versions = otherControllers.flatMap(({ k0sVersion }) => k0sVersion ?? []);
    if (!mke && areWithinSkew([helperController.k0sVersion, ...versions])) return [];
    return otherControllers
        .filter(({ k0sVersion }) => k0sVersion !== undefined && !allowedVersions.includes(k0sVersion))
        .map(({ name, k0sVersion }) =>
            persistentProblem(
                `controller ${name} runs k0s ${k0sVersion}, but ${helperController.nodeName} runs ${helperController.k0sVersion}`,
                { concern: "concurrent-change", topic: "version-mismatch" },
            ),
        );
}

function persistentProblem(what: string, about: Concern | Classification): Problem {
    return { what, transient: false, ...classify(about) };
}
