/** Predicts the scheduler's PodTopologySpread filter for a pod that leaves its Node. */
import { type NodeObject, CORDON_TAINT } from "../../model/cluster";
import { findNodeByName } from "../../model/membership/node-lookup";
import { matchesSelector } from "../../model/drains/selector";
import { tolerates } from "../../model/checks/system-pods";
import type { SpreadConstraint, WorkloadPod } from "../../model/drains/workloads";
import { matchesNodeAffinity } from "./volumes";

interface Topology {
    /** The Node that is cordoned, and deleted after the drain. */
    readonly source: string;
    readonly nodes: readonly NodeObject[];
    /** Excludes the pod that is placed. */
    readonly pods: readonly WorkloadPod[];
}

/** Why the pod cannot start on the Node, even after the source's deletion, as a clause whose subject is the Node. */
export function findSpreadViolation(pod: WorkloadPod, node: NodeObject, topology: Topology): string | undefined {
    const { source, nodes } = topology;
    const missingKey = pod.spreadKeys.find((key) => !(key in node.labels));
    if (missingKey !== undefined) return `lacks the label ${missingKey} for the topology spread of ${pod.name}`;
    const skew = findSkew(pod, node, topology);
    const endsDomain = pod.spreadKeys.some((key) => isLastInTopologyDomain(key, source, nodes));
    if (skew === undefined || !endsDomain) return skew;
    return findSkew(pod, node, { ...topology, nodes: nodes.filter(({ name }) => name !== source) });
}

export function isLastInTopologyDomain(key: string, nodeName: string, nodes: readonly NodeObject[]): boolean {
    const domain = findNodeByName(nodes, nodeName)?.labels[key];
    const isAlternativeNode = ({ name, labels, unschedulable }: NodeObject): boolean =>
        name !== nodeName && !unschedulable && labels[key] === domain;
    return domain !== undefined && !nodes.some(isAlternativeNode);
}

function findSkew(pod: WorkloadPod, node: NodeObject, topology: Topology): string | undefined {
    for (const constraint of pod.placement.spread.filter(({ isRequired }) => isRequired)) {
        const { topologyKey, selector, maxSkew, minDomains } = constraint;
        const counts = countByDomain(pod, constraint, topology);
        const [emptiest = "", fewest = 0] = [...counts].sort(([, a], [, b]) => a - b)[0] ?? [];
        const here = (counts.get(node.labels[topologyKey] ?? "") ?? 0) + Number(matchesSelector(pod.labels, selector));
        const violation = `would break the topology spread of ${pod.name}`;
        if (counts.size < minDomains && here > maxSkew) return `${violation} (\`minDomains\` is ${minDomains})`;
        if (here - fewest > maxSkew) return `${violation} (${topologyKey}=${emptiest} has fewer pods)`;
    }
    return undefined;
}

function countByDomain(
    pod: WorkloadPod,
    constraint: SpreadConstraint,
    { source, nodes, pods }: Topology,
): Map<string, number> {
    const { topologyKey, selector, honorsAffinity, honorsTaints } = constraint;
    const isTolerated = ({ name, taints }: NodeObject): boolean =>
        [...taints, ...(name === source ? [CORDON_TAINT] : [])].every(
            (taint) => taint.effect === "PreferNoSchedule" || tolerates(pod.tolerations, taint),
        );
    // The scheduler counts no pod for an empty selector.
    const counted = (selector.length === 0 ? [] : pods).filter(
        ({ namespace, state, labels }) =>
            namespace === pod.namespace && state !== "ended" && matchesSelector(labels, selector),
    );
    const counts = new Map<string, number>();
    for (const node of nodes.filter(({ labels }) => pod.spreadKeys.every((key) => key in labels))) {
        if ((honorsAffinity && !matchesNodeAffinity(node, pod)) || (honorsTaints && !isTolerated(node))) continue;
        const domain = node.labels[topologyKey] ?? "";
        counts.set(domain, (counts.get(domain) ?? 0) + counted.filter(({ nodeName }) => nodeName === node.name).length);
    }
    return counts;
}
