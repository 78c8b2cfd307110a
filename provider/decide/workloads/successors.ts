/**
 * A healthy node must not be drained until its replacement can run its pods (safety.md 31). This file finds the
 * possible replacements, called "successors". If a node has several successors, one healthy successor is enough.
 *
 * If resource w1 moves to a new host, Pulumi reports a replacement, and the new host is the successor. If the program
 * drops w1 and adds w2, Pulumi reports an unrelated create and delete. To connect the two, w2's create annotates w1's
 * Node (see `findNodesReplacedBy`). Later, w1's delete reads that annotation (see `determineSuccessors`).
 *
 * - A "declared" node is in the current Pulumi program.
 * - A "dropped" node is still in the cluster, but its resource is no longer in the program.
 * - A "leaving" node is a dropped node, or the old node of a replaced resource. The `departures` parameters describe
 *   the current program, which is compared with the cluster to find the leaving nodes.
 * - An "owner" is the ID of a node's Pulumi resource. An annotation on the Node holds that ID.
 * - A "pool" is the nodes of one Pulumi `component`: a worker pool or a control plane.
 */
import type { ClusterFacts, NodeObject } from "../../model/cluster";
import {
    type NodeDeleteContext,
    type Handover,
    type Successor,
    SUCCESSOR_ANNOTATION_PREFIX,
} from "../../model/drains/handover";
import { type NodeHealth, toCheckOutcome } from "../../model/checks/health";
import { nodeKindOf, type NodeKind } from "../../model/inputs";
import { findKeyInComponent } from "../../model/program/intent";
import type { DeclaredNode, RemovalContext } from "../../model/program/manifest";
import { CORDON_ANNOTATION, OWNER_ANNOTATION } from "../host/names";
import { taintId, parseTaint } from "../host/taints";
import { findNodeAndMember } from "../dead-nodes/dead-nodes";
import { listDropped, rosterOf } from "../inventory/roster";
import { hasWorkingKubelet } from "../health/readiness";
import { recordedControllers, type RecordedNode, recordedWorkers } from "../identity/recorded-nodes";
import { findNodeByName } from "../../model/membership/node-lookup";
import { listUnfinishedUpdates } from "../../model/rollout/rollout-turn";
import { isControllerNode } from "../../model/membership/node-identity";
import { haveCommonAddress } from "../../model/addresses";
import { compareMachineIds } from "../../model/membership/machine-id";

/**
 * Returns the successors of `context.node`, and the kind of its delete:
 * - "replacement": new nodes take over.
 * - "delete-first": Pulumi creates the replacement only after this delete (`deleteBeforeReplace`).
 * - "shrink": nothing replaces the node.
 * - "destroy": the run declares no nodes.
 */
export function determineSuccessors(
    context: NodeDeleteContext,
    cluster: ClusterFacts,
): Pick<Handover, "kind" | "successors"> {
    // `successor` is the declared resource that directly replaces the node, if there is such a resource.
    const { node, successor, isDeletedFirst } = context;
    const otherNodes = cluster.nodes.filter(({ name }) => name !== node.nodeName);
    // The declared nodes of the same kind (controller or worker), except those known to be in another cluster.
    const sameKindNodes = context.declaredNodes.filter(
        ({ kind, clusterId = node.clusterId }) => kind === nodeKindOf(node.role) && clusterId === node.clusterId,
    );
    if (isDeletedFirst) {
        // The replacement does not exist yet, so the pods must move to the pool's other nodes that are up to date.
        const samePoolNodes = sameKindNodes.filter(
            ({ component }) => component !== undefined && component === successor?.component,
        );
        return { kind: "delete-first", successors: selectJoinedAndSchedulable(samePoolNodes, otherNodes) };
    }
    if (context.declaredNodes.length === 0) return { kind: "destroy", successors: [] };
    if (successor !== undefined && sameKindNodes.includes(successor))
        return { kind: "replacement", successors: selectWithKubelet([successor], otherNodes) };
    const indirectSuccessors = findSuccessorsByAnnotation(context, sameKindNodes, cluster);
    if (indirectSuccessors.length === 0) return { kind: "shrink", successors: [] };
    return { kind: "replacement", successors: selectWithKubelet(indirectSuccessors, otherNodes) };
}

function selectJoinedAndSchedulable(candidates: readonly DeclaredNode[], nodes: readonly NodeObject[]): DeclaredNode[] {
    const schedulableNodes = nodes.filter((node) => hasWorkingKubelet(node) && !node.unschedulable);
    return candidates.filter(
        (candidate) => candidate.progress === "joined" && findNodeOfResource(candidate, schedulableNodes) !== undefined,
    );
}

/**
 * Only a node with a kubelet can take over pods. `hasKubelet` is undefined until Pulumi calls `check` for the node. In
 * that case, accepts every worker, and every controller that has a Node.
 */
function selectWithKubelet(candidates: readonly DeclaredNode[], nodes: readonly NodeObject[]): DeclaredNode[] {
    return candidates.filter(
        (candidate) =>
            candidate.hasKubelet ?? (candidate.kind === "worker" || findNodeOfResource(candidate, nodes) !== undefined),
    );
}

/**
 * For a node that no resource replaces directly, reads the annotations that new nodes left on its Node. For example, w1
 * of pool A was annotated by w2 of pool B. Every declared node of A or B can then be a successor of w1.
 */
function findSuccessorsByAnnotation(
    context: NodeDeleteContext,
    candidates: readonly DeclaredNode[],
    cluster: ClusterFacts,
): DeclaredNode[] {
    const successorOwners = annotatedSuccessorOwners(findNodeAndMember(context.node, cluster).node);
    const successorPools = candidates
        .filter((candidate) => successorOwners.some((owner) => matchesOwner(candidate, owner)))
        .map(({ component }) => component);
    if (successorPools.length === 0) return [];
    if (context.component !== undefined) successorPools.push(context.component);
    return candidates.filter(({ component }) => successorPools.includes(component));
}

/** The owners of the new nodes that have annotated this Node as its successors. */
export function annotatedSuccessorOwners(node: NodeObject | undefined): string[] {
    return Object.entries(node?.annotations ?? {})
        .filter(([key]) => key.startsWith(SUCCESSOR_ANNOTATION_PREFIX))
        .map(([, owner]) => owner);
}

/** True if `name` is the resource's owner ID, either now or before a Pulumi alias renamed the resource. */
function matchesOwner({ owner, formerOwner = owner }: Successor, name: string | undefined): boolean {
    return name === owner || name === formerOwner;
}

/**
 * Finds the Node of a declared resource. During a replacement, the old and the new Node have the same owner, so the
 * machine ID must match too if it is known.
 */
export function findNodeOfResource(resource: Successor, nodes: readonly NodeObject[]): NodeObject | undefined {
    return nodes.find(
        ({ annotations, machineId }) =>
            matchesOwner(resource, annotations[OWNER_ANNOTATION]) &&
            compareMachineIds(resource.machineId, machineId) !== "other",
    );
}

/** Nodes that join in one run register within this many milliseconds of each other. */
const SAME_RUN_MS = 600_000;

/**
 * The successors' Nodes that have joined for `oldNode`, the direct successor first. `successors` may also list the rest
 * of a pool, whose Nodes are not built from today's program.
 */
export function selectNewSuccessors(
    oldNode: NodeObject,
    successors: readonly Successor[],
    nodes: readonly NodeObject[],
): NodeObject[] {
    const others = nodes.filter(({ name }) => name !== oldNode.name);
    const candidates = successors.flatMap((successor) => findNodeOfResource(successor, others) ?? []);
    const owners = annotatedSuccessorOwners(oldNode);
    const direct = candidates.find(({ annotations }) => owners.includes(annotations[OWNER_ANNOTATION] ?? ""));
    if (direct === undefined) return candidates;
    const since = Math.max((direct.createdAt ?? 0) - SAME_RUN_MS, oldNode.createdAt ?? 0);
    return [direct, ...candidates.filter((node) => node !== direct && (node.createdAt ?? 0) > since)];
}

/**
 * The new Nodes of the rollout that replaces `oldNode`: its own successors first, then the Nodes that have joined with
 * them or have taken over an older Node's resource. `nodes` must hold only the Nodes of one stack.
 */
export function selectRunSuccessors(
    oldNode: NodeObject,
    successors: readonly Successor[],
    nodes: readonly NodeObject[],
    leavingNames: readonly string[],
): NodeObject[] {
    const own = selectNewSuccessors(oldNode, successors, nodes);
    const joinedAt = ({ createdAt = 0 }: NodeObject): number => createdAt;
    const since = Math.max(Math.min(...own.map(joinedAt)) - SAME_RUN_MS, joinedAt(oldNode));
    const hasPredecessor = (node: NodeObject): boolean =>
        nodes.some(
            (other) =>
                other.annotations[OWNER_ANNOTATION] === node.annotations[OWNER_ANNOTATION] &&
                joinedAt(other) < joinedAt(node),
        );
    const isNew = (node: NodeObject): boolean =>
        hasPredecessor(node) || (joinedAt(node) > since && !leavingNames.includes(node.name));
    return [...own, ...nodes.filter((node) => node.name !== oldNode.name && !own.includes(node) && isNew(node))];
}

/** The name of the controller that joined last, unless that is `oldName` itself. */
export function findNewestController({ controlNodes }: ClusterFacts, oldName: string): string | undefined {
    const newest = controlNodes.toSorted((one, other) => (one.createdAt ?? 0) - (other.createdAt ?? 0)).at(-1);
    return newest?.name === oldName ? undefined : newest?.name;
}

/**
 * The Nodes that take over the pods of a node of that kind: its successors, or else all schedulable Nodes of the same
 * kind. `cluster.nodes` must hold only the Nodes that stay.
 */
export function nodesTakingOver(kind: NodeKind, successors: readonly Successor[], cluster: ClusterFacts): NodeObject[] {
    if (successors.length > 0)
        return successors.flatMap((resource) => findNodeOfResource(resource, cluster.nodes) ?? []);
    const isSameKind = (node: NodeObject): boolean => isControllerNode(node, cluster) === (kind === "controller");
    return cluster.nodes.filter((node) => node.ready && !node.unschedulable && isSameKind(node));
}

/** `owner` may be any resource of the stack. */
export function leavingNodeNames(cluster: ClusterFacts, owner: string, departures: RemovalContext): string[] {
    return (["worker", "controller"] as const)
        .flatMap((kind) => listDropped(rosterOf(kind, cluster, owner, departures)))
        .map(({ nodeName }) => nodeName);
}

/**
 * Names of the declared Nodes that are in normal service: schedulable, and not in the middle of an update.
 *
 * The caller waits for the recovery of workloads that were drained from these Nodes earlier. That wait is premature
 * while a leaving node still has a Node, because an evicted pod may be stuck there. The result is then empty.
 */
export function inServiceNodeNames(cluster: ClusterFacts, owner: string, departures: RemovalContext): string[] {
    if (leavingNodeNames(cluster, owner, departures).some((name) => findNodeByName(cluster.nodes, name))) return [];
    const inServiceNodes = cluster.nodes.filter(
        (node) => !node.unschedulable && listUnfinishedUpdates(node).length === 0,
    );
    return departures.declaredNodes.flatMap((candidate) => findNodeOfResource(candidate, inServiceNodes)?.name ?? []);
}

/**
 * Returns the dropped nodes for which `joining` becomes a successor. Suppose `joining` is in pool B:
 * - If the program drops nodes from B, returns those nodes.
 * - Otherwise, if B has no Node yet, returns the dropped nodes of all pools: the new pool is assumed to replace them. A
 *   new standalone node counts as a new pool.
 * - Otherwise returns no nodes. Growing B or replacing its machines is unrelated to shrinking another pool.
 */
export function findNodesReplacedBy(
    joining: DeclaredNode,
    cluster: ClusterFacts,
    departures: RemovalContext,
): RecordedNode[] {
    const { kind, owner, component, isReplacement } = joining;
    // Exclude nodes whose resource is still declared. Such a resource provides its own replacement.
    const isStillDeclared = (node: RecordedNode): boolean =>
        departures.declaredNodes.some((candidate) => candidate.kind === kind && matchesOwner(candidate, node.owner));
    const dropped = listDropped(rosterOf(kind, cluster, owner, departures)).filter((node) => !isStillDeclared(node));
    const droppedFromSamePool = dropped.filter(
        (node) => component !== undefined && findKeyInComponent(component, node) !== undefined,
    );
    const siblings = departures.declaredNodes.filter(
        (candidate) => component !== undefined && candidate.component === component,
    );
    // Ignore machine IDs, so that a pool counts as existing even if all its machines are being replaced.
    const isExistingPool = siblings.some((candidate) =>
        findNodeOfResource({ ...candidate, machineId: undefined }, cluster.nodes),
    );
    if (droppedFromSamePool.length > 0) return droppedFromSamePool;
    const isNewPool = !isExistingPool && isReplacement !== true;
    return isNewPool ? dropped : [];
}

/** The leaving nodes whose place a joining node takes: its own resource's old node, and those of `findNodesReplacedBy`. */
export function findPredecessors(
    kind: NodeKind,
    owner: string,
    cluster: ClusterFacts,
    departures: RemovalContext,
): RecordedNode[] {
    const joining = departures.declaredNodes.find((candidate) => candidate.kind === kind && candidate.owner === owner);
    if (joining === undefined) return [];
    const oldNodes = listDropped(rosterOf(kind, cluster, owner, departures)).filter((node) =>
        matchesOwner(joining, node.owner),
    );
    return [...oldNodes, ...findNodesReplacedBy(joining, cluster, departures)];
}

/** True if the program declares a node that may run pods, and whose host is not known to be in the cluster already. */
export function expectsNewNode(cluster: ClusterFacts, { declaredNodes }: RemovalContext): boolean {
    const joined = [...recordedWorkers(cluster), ...recordedControllers(cluster, [])];
    const hasJoined = (declared: DeclaredNode): boolean =>
        declared.isReplacement !== true &&
        joined.some(
            ({ owner, host, nodeName }) =>
                matchesOwner(declared, owner) &&
                declared.host !== undefined &&
                haveCommonAddress(
                    [declared.host],
                    [host, nodeName, ...(findNodeByName(cluster.nodes, nodeName)?.addresses ?? [])],
                ),
        );
    return declaredNodes.some((declared) => declared.hasKubelet !== false && !hasJoined(declared));
}

/**
 * Predicts which declared nodes take over from a deleted node, once the run's new nodes have joined. The node is dropped,
 * or an earlier run has given its resource a new node. Empty for a shrink.
 */
export function predictSuccessors(
    kind: NodeKind,
    { nodeName, owner: ownResource }: Pick<RecordedNode, "nodeName" | "owner">,
    cluster: ClusterFacts,
    departures: RemovalContext,
): DeclaredNode[] {
    const own = departures.declaredNodes.find((node) => node.kind === kind && matchesOwner(node, ownResource));
    if (own !== undefined) return [own];
    const successorOwners = annotatedSuccessorOwners(findNodeByName(cluster.nodes, nodeName));
    const takesOver = (candidate: DeclaredNode): boolean =>
        findNodeOfResource(candidate, cluster.nodes) === undefined
            ? findNodesReplacedBy(candidate, cluster, departures).some((node) => node.nodeName === nodeName)
            : successorOwners.some((owner) => matchesOwner(candidate, owner));
    return departures.declaredNodes.filter((candidate) => candidate.kind === kind && takesOver(candidate));
}

/**
 * Checks that a Node accepts new pods: it is not cordoned, and the taints in its `startupTaints` input are gone.
 * `isLeaving` means that this Node is being removed. The cordon that pulumi-mke set for the drain is then ignored.
 */
export function checkSchedulable(
    node: NodeObject,
    { startupTaints = [] }: Successor,
    { isLeaving }: { isLeaving: boolean },
): NodeHealth {
    const startupTaintIds = startupTaints.map(parseTaint).map(taintId);
    const remainingTaints = node.taints.map(taintId).filter((taint) => startupTaintIds.includes(taint));
    const isCordoned = node.unschedulable && !(isLeaving && CORDON_ANNOTATION in node.annotations);
    return {
        uncordoned: toCheckOutcome(!isCordoned, `Node ${node.name} is cordoned`),
        "startup-taints": toCheckOutcome(
            remainingTaints.length === 0,
            `Node ${node.name} still has the startup taint ${remainingTaints.join(", ")}`,
        ),
    };
}
