/** Decides whether a preview that finds no Node for a volume can be sure that the run will find none either. */
import type { ClusterFacts, NodeObject } from "../../model/cluster";
import type { WorkloadPod } from "../../model/drains/workloads";
import { hasUndecidedNodes, type RemovalContext } from "../../model/program/manifest";
import { isWipedNode } from "../dead-nodes/wiped-nodes";
import { keepsPodsOff, parseTaint } from "../host/taints";
import { mayBeEdited } from "./room";
import { expectsNewNode } from "./successors";
import { areTaintsTolerated, matchesNodeAffinity } from "./volumes";

/** The wiped candidates, which only a rebuild makes usable. Undefined if anything else may yield a Node for the pods. */
export function findLiftingNodes(
    pods: readonly WorkloadPod[],
    candidates: readonly NodeObject[],
    cluster: ClusterFacts,
    departures: RemovalContext,
): string[] | undefined {
    if (expectsNewNode(cluster, departures) || hasUndecidedNodes(departures.standings)) return undefined;
    const startupKeys = departures.declaredNodes.flatMap(({ startupTaints = [] }) =>
        startupTaints.map((taint) => parseTaint(taint).key),
    );
    const staysUnfit = (node: NodeObject): boolean => {
        const taints = node.taints.filter((taint) => keepsPodsOff(taint) && !startupKeys.includes(taint.key));
        const isUnfit = pods.some(
            (pod) => !matchesNodeAffinity(node, pod) || !areTaintsTolerated({ ...node, taints }, pod),
        );
        return isUnfit && !mayBeEdited(node, departures);
    };
    const wiped = candidates.filter((node) => isWipedNode(node, cluster));
    return candidates.every((node) => wiped.includes(node) || staysUnfit(node))
        ? wiped.map(({ name }) => name)
        : undefined;
}
