/**
 * Determines a departing node's successors, the nodes that take over its pods, and checks that they accept pods
 * (safety.md 31).
 */
import type { ClusterFacts, NodeObject } from "../../model/cluster";
import {
    type NodeDeleteContext,
    type Handover,
    type Successor,
    SUCCESSOR_ANNOTATION_PREFIX,
} from "../../model/handover";
import { type NodeHealth, toCheckOutcome } from "../../model/health";
import { nodeKindOf, type NodeKind } from "../../model/inputs";
import { findKeyInComponent } from "../../model/intent";
import type { DeclaredNode, Departures } from "../../model/manifest";
import { CORDON_ANNOTATION, OWNER_ANNOTATION } from "../host/names";
import { taintId, parseTaint } from "../host/taints";
import { findNodeAndMember } from "../state/dead-nodes";
import { selectDroppedNodes } from "../state/departing-nodes";
import { hasWorkingKubelet } from "../state/readiness";
import { recordedControllers, type RecordedNode, recordedWorkers } from "../state/recorded-nodes";
import { findNodeByName } from "../../model/node-lookup";
import { listUnfinishedTurns } from "../../model/rollout-turn";

export function determineSuccessors(
    context: NodeDeleteContext,
    cluster: ClusterFacts,
): Pick<Handover, "kind" | "successors"> {
    const { node, successor, isDeletedFirst } = context;
    const otherNodes = cluster.nodes.filter(({ name }) => name !== node.nodeName);
    const peers = context.declaredNodes.filter(
        ({ kind, clusterId = node.clusterId }) => kind === nodeKindOf(node.role) && clusterId === node.clusterId,
    );
    const selectWithKubelet = (nodes: readonly DeclaredNode[]): DeclaredNode[] =>
        nodes.filter(
            (candidate) =>
                candidate.hasKubelet ??
                (candidate.kind === "worker" || findNodeOfResource(candidate, otherNodes) !== undefined),
        );
    if (isDeletedFirst) {
        // The node's own replacement does not exist yet, so check the pool's nodes that have already been replaced.
        const inService = otherNodes.filter((candidate) => hasWorkingKubelet(candidate) && !candidate.unschedulable);
        const pool = peers.filter(({ component }) => component !== undefined && component === successor?.component);
        return {
            kind: "delete-first",
            successors: pool.filter(
                (candidate) => candidate.progress === "joined" && findNodeOfResource(candidate, inService),
            ),
        };
    }
    if (context.declaredNodes.length === 0) return { kind: "destroy", successors: [] };
    if (successor !== undefined && peers.includes(successor))
        return { kind: "replacement", successors: selectWithKubelet([successor]) };
    // No resource replaces this node directly. Nodes that joined after it was dropped from the program have annotated
    // its Node, and their pools (Pulumi components) take over, along with its own. Without such nodes, this is a
    // scale-down.
    const successorOwners = annotatedSuccessorOwners(findNodeAndMember(node, cluster).node);
    const pools = peers
        .filter((candidate) => successorOwners.some((owner) => hasOwnerName(candidate, owner)))
        .map(({ component }) => component);
    if (pools.length === 0) return { kind: "shrink", successors: [] };
    if (context.component !== undefined) pools.push(context.component);
    return {
        kind: "replacement",
        successors: selectWithKubelet(peers.filter(({ component }) => pools.includes(component))),
    };
}

/** The owners (resource identities) that the Node's annotations list as its successors. */
export function annotatedSuccessorOwners(node: NodeObject | undefined): string[] {
    return Object.entries(node?.annotations ?? {}).flatMap(([key, owner]) =>
        key.startsWith(SUCCESSOR_ANNOTATION_PREFIX) ? owner : [],
    );
}

function hasOwnerName({ owner, formerOwner = owner }: Successor, name: string | undefined): boolean {
    return name === owner || name === formerOwner;
}

export function findNodeOfResource(successor: Successor, nodes: readonly NodeObject[]): NodeObject | undefined {
    return nodes.find(
        ({ annotations, machineId }) =>
            hasOwnerName(successor, annotations[OWNER_ANNOTATION]) && (successor.machineId ?? machineId) === machineId,
    );
}

/** The nodes that the program has dropped or replaced, among those in the same stack as the resource `owner`. */
function leavingNodes(kind: NodeKind, cluster: ClusterFacts, owner: string, departures: Departures): RecordedNode[] {
    return selectDroppedNodes(
        kind,
        kind === "worker" ? recordedWorkers(cluster) : recordedControllers(cluster, []),
        owner,
        departures,
    );
}

export function leavingNodeNames(cluster: ClusterFacts, owner: string, departures: Departures): string[] {
    return (["worker", "controller"] as const)
        .flatMap((kind) => leavingNodes(kind, cluster, owner, departures))
        .map(({ nodeName }) => nodeName);
}

/**
 * Names of the program's Nodes that are schedulable and have no unfinished change. Empty while any Node is still due
 * for removal.
 */
export function idleNodeNames(cluster: ClusterFacts, owner: string, departures: Departures): string[] {
    if (leavingNodeNames(cluster, owner, departures).some((name) => findNodeByName(cluster.nodes, name))) return [];
    const idleNodes = cluster.nodes.filter((node) => !node.unschedulable && listUnfinishedTurns(node).length === 0);
    return departures.declaredNodes.flatMap((candidate) => findNodeOfResource(candidate, idleNodes)?.name ?? []);
}

/**
 * The dropped nodes that a joining node replaces: those of its own pool, or of any pool if it is the first node of a
 * new pool. For example, if a run deletes pool A and grows or reimages the existing pool B, B's new nodes do not
 * replace A's.
 */
export function findNodesReplacedBy(
    joining: DeclaredNode,
    cluster: ClusterFacts,
    departures: Departures,
): RecordedNode[] {
    const { kind, owner, component, isReplacement } = joining;
    const dropped = leavingNodes(kind, cluster, owner, departures).filter(
        (node) =>
            !departures.declaredNodes.some(
                (candidate) => candidate.kind === kind && hasOwnerName(candidate, node.owner),
            ),
    );
    const droppedFromSamePool = dropped.filter(
        (node) => component !== undefined && findKeyInComponent(component, node) !== undefined,
    );
    const siblings = departures.declaredNodes.filter(
        (candidate) => component !== undefined && candidate.component === component,
    );
    const isExistingPool = siblings.some((candidate) =>
        findNodeOfResource({ ...candidate, machineId: undefined }, cluster.nodes),
    );
    return droppedFromSamePool.length > 0 || isExistingPool || isReplacement === true ? droppedFromSamePool : dropped;
}

/** Checks that a Node accepts new pods. With `isLeaving`, ignores the cordon that pulumi-mke has set for the drain. */
export function checkSchedulable(node: NodeObject, { startupTaints = [] }: Successor, isLeaving: boolean): NodeHealth {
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
