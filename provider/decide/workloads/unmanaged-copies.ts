/** A Node that no stack manages, such as an autoscaler's, may be terminated at any time, together with its local volumes. */
import { shortList } from "../../basics/text";
import type { NodeObject } from "../../model/cluster";
import { findNodeByName } from "../../model/membership/node-lookup";
import { type ObservedWorkload, qualifiedName, type WorkloadPod } from "../../model/drains/workloads";
import { isUnmanaged } from "../health/autoscaled";
import type { Obstacle } from "./losses";
import { readyPods } from "./recovery";

function copiesOf(
    family: readonly ObservedWorkload[],
    nodes: readonly NodeObject[],
): { pod: WorkloadPod; node: NodeObject }[] {
    return family.flatMap(readyPods).flatMap((pod) => {
        const node = findNodeByName(nodes, pod.nodeName ?? "");
        return node === undefined || pod.claims.length === 0 ? [] : { pod, node };
    });
}

export function describeUnmanagedCopies(family: readonly ObservedWorkload[], nodes: readonly NodeObject[]): string[] {
    return copiesOf(family, nodes)
        .filter(({ node }) => isUnmanaged(node))
        .map(
            ({ pod, node }) =>
                `${qualifiedName(pod)} has its copy of the data on Node ${node.name}, which no stack manages and which may vanish at any time`,
        );
}

export interface Recreation {
    /** The replica's workload, and its siblings. */
    readonly family: readonly ObservedWorkload[];
    /** All Nodes except the one that leaves now. */
    readonly otherNodes: readonly NodeObject[];
    /** The Nodes among which the scheduler would choose for the new replica. */
    readonly suitable: readonly NodeObject[];
    /** A node of this stack may still join and take the replica. */
    readonly awaitsSuccessor: boolean;
}

/** Refuses to delete the last copy on a managed Node, unless its replacement must land on one too. */
export function findLastManagedCopy({
    family,
    otherNodes,
    suitable,
    awaitsSuccessor,
}: Recreation): Obstacle | undefined {
    const holders = copiesOf(family, otherNodes).map(({ node }) => node);
    const staysManaged = !suitable.some(isUnmanaged) && (suitable.length > 0 || awaitsSuccessor);
    if (staysManaged || !holders.every(isUnmanaged)) return undefined;
    const names = new Set([...holders, ...suitable.filter(isUnmanaged)].map(({ name }) => name));
    return {
        what: `all copies could end up on Nodes that no stack manages (${shortList([...names])})`,
        advice: "To recreate it, taint those Nodes, and have a node of this stack that can take the pod.",
    };
}
