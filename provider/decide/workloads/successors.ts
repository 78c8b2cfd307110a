/**
 * Determines which nodes take over the pods of a node that is being deleted (safety.md 31). For example, if the program
 * replaces worker w1 with w2, then w2 is a "successor" of w1, and must be healthy before w1 is drained.
 *
 * Pulumi links w1 and w2 only if they are the same resource. If they are different resources, w2's join annotates w1's
 * Node, and w1's delete later reads that annotation.
 *
 * - A "declared" node is in the current Pulumi program. A "dropped" node is in the cluster, but no longer in the
 *   program.
 * - An "owner" is the ID of a node's Pulumi resource. The Node has it as an annotation.
 * - A "pool" is the nodes of one Pulumi `component`: a worker pool or a control plane.
 * - `RemovalContext` supplies the declared nodes, from which the dropped nodes are derived.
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
import type { DeclaredNode, RemovalContext } from "../../model/manifest";
import { CORDON_ANNOTATION, OWNER_ANNOTATION } from "../host/names";
import { taintId, parseTaint } from "../host/taints";
import { findNodeAndMember } from "../state/dead-nodes";
import { selectDepartingNodes } from "../state/departing-nodes";
import { hasWorkingKubelet } from "../state/readiness";
import { recordedControllers, type RecordedNode, recordedWorkers } from "../state/recorded-nodes";
import { findNodeByName } from "../../model/node-lookup";
import { listUnfinishedUpdates } from "../../model/rollout-turn";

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
    // `hasKubelet` is unknown until Pulumi calls `check` for a node. A worker always has a kubelet, and a controller
    // has a kubelet if it has a Node.
    const selectWithKubelet = (nodes: readonly DeclaredNode[]): DeclaredNode[] =>
        nodes.filter(
            (candidate) =>
                candidate.hasKubelet ??
                (candidate.kind === "worker" || findNodeOfResource(candidate, otherNodes) !== undefined),
        );
    if (isDeletedFirst) {
        // The replacement does not exist yet. The pool's nodes that have already been replaced serve as successors.
        const inService = otherNodes.filter((candidate) => hasWorkingKubelet(candidate) && !candidate.unschedulable);
        const samePoolNodes = sameKindNodes.filter(
            ({ component }) => component !== undefined && component === successor?.component,
        );
        return {
            kind: "delete-first",
            successors: samePoolNodes.filter(
                (candidate) => candidate.progress === "joined" && findNodeOfResource(candidate, inService),
            ),
        };
    }
    if (context.declaredNodes.length === 0) return { kind: "destroy", successors: [] };
    if (successor !== undefined && sameKindNodes.includes(successor))
        return { kind: "replacement", successors: selectWithKubelet([successor]) };
    // No resource replaces this node directly, so read the annotations that joining nodes left on its Node. If there
    // are any, the successors come from the pools of those nodes and from the deleted node's pool.
    const successorOwners = annotatedSuccessorOwners(findNodeAndMember(node, cluster).node);
    const successorPools = sameKindNodes
        .filter((candidate) => successorOwners.some((owner) => matchesOwner(candidate, owner)))
        .map(({ component }) => component);
    if (successorPools.length === 0) return { kind: "shrink", successors: [] };
    if (context.component !== undefined) successorPools.push(context.component);
    return {
        kind: "replacement",
        successors: selectWithKubelet(sameKindNodes.filter(({ component }) => successorPools.includes(component))),
    };
}

/** The owners (resource identities) that the Node's annotations list as its successors. */
export function annotatedSuccessorOwners(node: NodeObject | undefined): string[] {
    return Object.entries(node?.annotations ?? {}).flatMap(([key, owner]) =>
        key.startsWith(SUCCESSOR_ANNOTATION_PREFIX) ? owner : [],
    );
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
            matchesOwner(resource, annotations[OWNER_ANNOTATION]) && (resource.machineId ?? machineId) === machineId,
    );
}

/** The nodes that the program has dropped or replaced, among those in the same stack as the resource `owner`. */
function leavingNodes(
    kind: NodeKind,
    cluster: ClusterFacts,
    owner: string,
    departures: RemovalContext,
): RecordedNode[] {
    return selectDepartingNodes(
        kind,
        kind === "worker" ? recordedWorkers(cluster) : recordedControllers(cluster, []),
        owner,
        departures,
    );
}

export function leavingNodeNames(cluster: ClusterFacts, owner: string, departures: RemovalContext): string[] {
    return (["worker", "controller"] as const)
        .flatMap((kind) => leavingNodes(kind, cluster, owner, departures))
        .map(({ nodeName }) => nodeName);
}

/**
 * Names of the declared Nodes that are in normal service: schedulable, and not in the middle of an update. Returns an
 * empty list as long as any dropped or replaced node still has a Node.
 */
export function inServiceNodeNames(cluster: ClusterFacts, owner: string, departures: RemovalContext): string[] {
    if (leavingNodeNames(cluster, owner, departures).some((name) => findNodeByName(cluster.nodes, name))) return [];
    const inServiceNodes = cluster.nodes.filter(
        (node) => !node.unschedulable && listUnfinishedUpdates(node).length === 0,
    );
    return departures.declaredNodes.flatMap((candidate) => findNodeOfResource(candidate, inServiceNodes)?.name ?? []);
}

/**
 * Returns the dropped nodes for which `joining` becomes a successor. Normally these are the nodes dropped from its own
 * pool. Only the first node of a new pool, or a new standalone node, succeeds the dropped nodes of other pools.
 *
 * For example, a run deletes pool A. If it also creates pool B, then B replaces A. If it merely grows or reimages an
 * existing pool B, then B does not replace A.
 */
export function findNodesReplacedBy(
    joining: DeclaredNode,
    cluster: ClusterFacts,
    departures: RemovalContext,
): RecordedNode[] {
    const { kind, owner, component, isReplacement } = joining;
    // Exclude nodes whose resource is still declared. Such a resource provides its own replacement.
    const dropped = leavingNodes(kind, cluster, owner, departures).filter(
        (node) =>
            !departures.declaredNodes.some(
                (candidate) => candidate.kind === kind && matchesOwner(candidate, node.owner),
            ),
    );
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
    return droppedFromSamePool.length > 0 || isExistingPool || isReplacement === true ? droppedFromSamePool : dropped;
}

/**
 * Checks that a Node accepts new pods: it is not cordoned, and the taints in its `startupTaints` input are gone.
 * `isLeaving` means that this Node is being removed. The cordon that pulumi-mke set for the drain is then ignored.
 */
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
