/**
 * Predicts whether the scheduler would accept pods on a Node. Pod affinity, host ports and anti-affinity
 * across namespaces are not predicted: a move that fails on those is undone.
 */
import type { NodeObject } from "../../model/cluster";
import { findNodeByName } from "../../model/membership/node-lookup";
import { matchesSelector, type SelectorRequirement } from "../../model/drains/selector";
import type { PlannedMove } from "../../model/drains/volume-moves";
import {
    hasFinished,
    type Placement,
    qualifiedName,
    type Resources,
    type WorkloadPod,
} from "../../model/drains/workloads";
import { findSpreadViolation } from "./spread";
import { areTaintsTolerated, claimsOf, HOSTNAME_LABEL, matchesNodeAffinity } from "./volumes";

const DISK_PRESSURE_TAINT = "node.kubernetes.io/disk-pressure";

export interface Surroundings {
    readonly nodes: readonly NodeObject[];
    /** The other pods on the Node, and those of the same namespace on any Node. */
    readonly pods: readonly WorkloadPod[];
    /** If absent, resources are not checked. */
    readonly allocatable?: Resources;
    /** The Node that the pods leave. If absent, topology spread is not checked. */
    readonly source?: string;
}

/** Why the pods cannot run on the Node together, as a clause whose subject is the Node. */
export function findMisfit(pods: readonly WorkloadPod[], node: NodeObject, around: Surroundings): string | undefined {
    if (!node.ready || node.unschedulable) return "is cordoned or NotReady";
    if (node.taints.some(({ key }) => key === DISK_PRESSURE_TAINT)) return "has disk pressure";
    const { source, nodes, allocatable } = around;
    const others = around.pods.filter((other) => !hasFinished(other) && !pods.some(({ uid }) => uid === other.uid));
    for (const pod of pods) {
        if (!matchesNodeAffinity(node, pod)) return `does not match the node affinity of ${pod.name}`;
        if (!areTaintsTolerated(node, pod)) return `has a taint that ${pod.name} does not tolerate`;
        const rival = others.find((other) =>
            [...keysThatSeparate(pod, other), ...keysThatSeparate(other, pod)].some(
                (key) =>
                    key in node.labels && node.labels[key] === findNodeByName(nodes, other.nodeName ?? "")?.labels[key],
            ),
        );
        if (rival !== undefined) return `is ruled out by the anti-affinity with ${qualifiedName(rival)}`;
        const placed = pods.slice(0, pods.indexOf(pod)).map((earlier) => placeOn(earlier, node.name));
        const violation = source && findSpreadViolation(pod, node, { source, nodes, pods: [...others, ...placed] });
        if (violation) return violation;
    }
    if (allocatable === undefined) return undefined;
    const together = [...pods, ...others.filter(({ nodeName }) => nodeName === node.name)];
    if (pods.length > 0 && together.length > (allocatable["pods"] ?? Infinity)) return "has too many pods";
    const scarce = pods
        .flatMap(({ placement }) => Object.keys(placement.requests))
        .find((name) => requested(pods, name) > 0 && requested(together, name) > (allocatable[name] ?? 0) + 1e-6);
    return scarce && `has too little free ${scarce}`;
}

/** The pods as they will be once their volumes have moved. */
export function afterMoves(pods: readonly WorkloadPod[], moves: readonly PlannedMove[]): WorkloadPod[] {
    const targets = new Map(
        moves.flatMap(({ volumes, target }) => volumes.map(({ claim }) => [qualifiedName(claim), target])),
    );
    return pods.map((pod) => {
        const target = claimsOf(pod)
            .map((claim) => targets.get(claim))
            .find(Boolean);
        return target === undefined ? pod : placeOn(pod, target);
    });
}

function placeOn(pod: WorkloadPod, nodeName: string): WorkloadPod {
    return { ...pod, nodeName, state: "starting" };
}

/** Omits each terminating pod whose replacement already waits for the same claim, so that the two count once. */
export function withoutReplaced(pods: readonly WorkloadPod[]): WorkloadPod[] {
    const pending = pods.filter(({ nodeName, state }) => nodeName === undefined && state !== "ended");
    const isReplaced = (pod: WorkloadPod): boolean =>
        pending.some(
            (other) =>
                other.owner?.name === pod.owner?.name && claimsOf(other).some((claim) => claimsOf(pod).includes(claim)),
        );
    return pods.filter((pod) => pod.state !== "ended" || !isReplaced(pod));
}

function keysThatSeparate(pod: WorkloadPod, other: WorkloadPod): string[] {
    return pod.placement.antiAffinity
        .filter(({ selector }) => pod.namespace === other.namespace && matchesSelector(other.labels, selector))
        .map(({ topologyKey }) => topologyKey);
}

export function requested(pods: readonly WorkloadPod[], resource: string): number {
    return pods.reduce(
        (sum, { placement }) => sum + (resource === "pods" ? 1 : (placement.requests[resource] ?? 0)),
        0,
    );
}

/** True if the pod's specification names the only Node on which it may run. */
export function isPinned({ placement, nodeName }: WorkloadPod): boolean {
    return selectsOnly(placement.nodeTerms, nodeName);
}

/** True if each term requires a Node of that name. */
export function selectsOnly(terms: Placement["nodeTerms"], nodeName: string | undefined): boolean {
    return terms.every((term) => term.some((one) => isNameList(one) && one.values.join() === nodeName));
}

/** True if the pod's specification lists by name the Nodes on which it may run. */
export function listsItsNodes({ placement }: WorkloadPod): boolean {
    return placement.nodeTerms.every((term) => term.some(isNameList));
}

function isNameList({ key, operator }: SelectorRequirement): boolean {
    return [HOSTNAME_LABEL, "metadata.name"].includes(key) && operator === "In";
}
