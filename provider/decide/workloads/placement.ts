/**
 * Predicts whether the scheduler would accept pods on a Node. Pod affinity, topology spread, host ports and anti-affinity
 * across namespaces are not predicted: a move that fails on those is undone.
 */
import type { NodeObject } from "../../model/cluster";
import { findNodeByName } from "../../model/node-lookup";
import { matchesSelector } from "../../model/selector";
import { hasFinished, qualifiedName, type Resources, type WorkloadPod } from "../../model/workloads";
import { areTaintsTolerated, fieldsAndLabelsOf, HOSTNAME_LABEL } from "./volumes";

export interface Surroundings {
    readonly nodes: readonly NodeObject[];
    /** The other pods on the Node, and those of the same namespace on any Node. */
    readonly pods: readonly WorkloadPod[];
    /** If absent, resources are not checked. */
    readonly allocatable?: Resources;
}

/** Why the pods cannot run on the Node together, as a clause whose subject is the Node. */
export function findMisfit(pods: readonly WorkloadPod[], node: NodeObject, around: Surroundings): string | undefined {
    if (!node.ready || node.unschedulable) return "is cordoned or NotReady";
    const others = around.pods.filter((other) => !hasFinished(other) && !pods.some(({ uid }) => uid === other.uid));
    for (const pod of pods) {
        if (!pod.placement.nodeTerms.some((term) => matchesSelector(fieldsAndLabelsOf(node), term)))
            return `does not match the node affinity of ${pod.name}`;
        if (!areTaintsTolerated(node, pod)) return `has a taint that ${pod.name} does not tolerate`;
        const rival = others.find((other) =>
            [...keysThatSeparate(pod, other), ...keysThatSeparate(other, pod)].some(
                (key) =>
                    key in node.labels &&
                    node.labels[key] === findNodeByName(around.nodes, other.nodeName ?? "")?.labels[key],
            ),
        );
        if (rival !== undefined) return `is ruled out by the anti-affinity with ${qualifiedName(rival)}`;
    }
    const { allocatable } = around;
    if (allocatable === undefined) return undefined;
    const together = [...pods, ...others.filter(({ nodeName }) => nodeName === node.name)];
    const scarce = pods
        .flatMap(({ placement }) => placement.requests.flatMap(Object.keys))
        .find((name) => requested(pods, name) > 0 && requested(together, name) > (allocatable[name] ?? 0) + 1e-6);
    return scarce && `has too little free ${scarce}`;
}

function keysThatSeparate(pod: WorkloadPod, other: WorkloadPod): string[] {
    return pod.placement.antiAffinity
        .filter(({ selector }) => pod.namespace === other.namespace && matchesSelector(other.labels, selector))
        .map(({ topologyKey }) => topologyKey);
}

function requested(pods: readonly WorkloadPod[], resource: string): number {
    return pods.flatMap(({ placement }) => placement.requests).reduce((sum, one) => sum + (one[resource] ?? 0), 0);
}

/** True if the pod's specification names the only Node on which it may run. */
export function isPinned({ placement, nodeName }: WorkloadPod): boolean {
    return placement.nodeTerms.every((term) =>
        term.some(
            ({ key, operator, values }) =>
                [HOSTNAME_LABEL, "metadata.name"].includes(key) && operator === "In" && values.join() === nodeName,
        ),
    );
}
