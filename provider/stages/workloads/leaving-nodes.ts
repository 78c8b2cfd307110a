/** Splits the cluster's Nodes into those that leave in this run, those that stay, and those that take over pods. */
import { leavingNodeNames, nodesTakingOver, selectRunSuccessors } from "../../decide/workloads/successors";
import type { NodeObject } from "../../model/cluster";
import { isNodeOfStack } from "../../model/membership/node-identity";
import { findNodeByName } from "../../model/membership/node-lookup";
import type { Operation } from "../operation";

/** The Nodes that would take over this node's pods. */
export function takersOf(operation: Operation, nodes: readonly NodeObject[]): NodeObject[] {
    return takersAmong(operation, remainingOf(operation, nodes));
}

export function takersAmong(
    { clusterFacts, handover, kind }: Operation,
    remaining: readonly NodeObject[],
): NodeObject[] {
    return nodesTakingOver(kind, handover?.successors ?? [], { ...clusterFacts, nodes: remaining });
}

/** The new Nodes of the rollout that replaces this node, its own successors first. */
export function runSuccessorsOf(operation: Operation, nodes: readonly NodeObject[]): NodeObject[] {
    const { handover, inputs, nodeName } = operation;
    const oldNode = findNodeByName(nodes, nodeName);
    if (oldNode === undefined || handover === undefined) return [];
    const ofStack = nodes.filter((node) => isNodeOfStack(node, inputs.owner));
    return selectRunSuccessors(oldNode, handover.successors, ofStack, leavingNamesOf(operation));
}

export function leavingNamesOf({ clusterFacts, inputs, departures, handover }: Operation): string[] {
    return [
        ...leavingNodeNames(clusterFacts, inputs.owner, departures()),
        ...(handover?.partialDestroy?.leavingNames ?? []),
    ];
}

export function remainingOf(operation: Operation, nodes: readonly NodeObject[]): NodeObject[] {
    const leavingNames = new Set([operation.nodeName, ...leavingNamesOf(operation)]);
    return nodes.filter(({ name }) => !leavingNames.has(name));
}
