/** Decides whether a preview that finds no Node for a volume can be sure that the run will find none either. */
import type { ClusterFacts, NodeObject } from "../../model/cluster";
import type { WorkloadPod } from "../../model/drains/workloads";
import { hasUndecidedNodes, type RemovalContext } from "../../model/program/manifest";
import { isWipedNode } from "../dead-nodes/wiped-nodes";
import { keepsPodsOff, parseTaint } from "../host/taints";
import { mayBeEdited } from "./room";
import { expectsNewNode } from "./successors";
import { areTaintsTolerated, matchesNodeAffinity } from "./volumes";

/**
 * Whether a step of the run may provide a Node for the pods, other than by rebuilding a wiped Node. The `candidates`
 * are the remaining Nodes, none of which can take the pods now.
 */
export function mayGainTarget(
    pods: readonly WorkloadPod[],
    candidates: readonly NodeObject[],
    cluster: ClusterFacts,
    departures: RemovalContext,
): boolean {
    if (expectsNewNode(cluster, departures) || hasUndecidedNodes(departures.standings)) return true;
    return candidates
        .filter((node) => !isWipedNode(node, cluster))
        .some((node) => !excludesAnyPod(node, pods, departures) || mayBeEdited(node, departures));
}

/** Whether the Node's labels or taints keep one of the pods off. Startup taints are temporary, and do not count. */
function excludesAnyPod(node: NodeObject, pods: readonly WorkloadPod[], { declaredNodes }: RemovalContext): boolean {
    const startupKeys = declaredNodes.flatMap(({ startupTaints = [] }) =>
        startupTaints.map((taint) => parseTaint(taint).key),
    );
    const taints = node.taints.filter((taint) => keepsPodsOff(taint) && !startupKeys.includes(taint.key));
    return pods.some((pod) => !matchesNodeAffinity(node, pod) || !areTaintsTolerated({ ...node, taints }, pod));
}
