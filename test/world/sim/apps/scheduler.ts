/** A simulated kube-scheduler with the default filters, in the real order and with the real messages. */
import { isReady } from "../k0s/kubelet";
import type { KubeObject } from "../model/store";
import { type AppOptions, hasLabels, isActive, type Labels, nodeOf } from "./manifests";

export interface SchedulingRequest {
    readonly options: AppOptions;
    readonly nodes: readonly KubeObject[];
    /** The pods of the same application. */
    readonly siblings: readonly KubeObject[];
    /** The labels that the pod's bound volume requires. */
    readonly volumeAffinity: Labels | undefined;
    /** The label that a Node needs before an unbound claim can be provisioned on it. */
    readonly topologyKey: string | undefined;
    /** The reason why the pod's claim cannot be used on any Node. */
    readonly claimError: string | undefined;
    readonly requestedCpu: (nodeName: string) => number;
}

const NO_CPU = "Insufficient cpu";
const SKEWED = "node(s) didn't match pod topology spread constraints";
const OCCUPIED = "node(s) didn't match pod anti-affinity rules";
const NO_PREEMPTION = "Preemption is not helpful for scheduling";

/**
 * Returns the feasible Node with the fewest untolerated `PreferNoSchedule` taints and then the fewest siblings,
 * or the message of the `PodScheduled` condition.
 */
export function schedule(request: SchedulingRequest): KubeObject | string {
    const { nodes, siblings, claimError, options } = request;
    if (nodes.length === 0) return "no nodes available to schedule pods";
    if (claimError !== undefined)
        return `0/${nodes.length} nodes are available: ${claimError}. preemption: ${summarizeReasons(nodes.map(() => NO_PREEMPTION))}`;
    const penalty = (node: KubeObject): number => untoleratedTaints(node, options).filter(isSoftTaint).length;
    const reasons = nodes.map((node) => rejectionReason(node, request));
    const [best] = nodes
        .filter((_, index) => reasons[index] === "")
        .sort((a, b) => penalty(a) - penalty(b) || countOn([a], siblings) - countOn([b], siblings));
    const preemption = reasons.map((reason) =>
        [NO_CPU, SKEWED, OCCUPIED].includes(reason) ? "No preemption victims found for incoming pod" : NO_PREEMPTION,
    );
    return (
        best ?? `${summarizeReasons(reasons)} no new claims to deallocate, preemption: ${summarizeReasons(preemption)}`
    );
}

function rejectionReason(node: KubeObject, request: SchedulingRequest): string {
    const { nodeSelector, cpu = 0, spread, antiAffinity } = request.options;
    const isTainted = !untoleratedTaints(node, request.options).every(isSoftTaint);
    const allocatable = node.status?.["allocatable"] as { cpu: string } | undefined;
    if (node.spec?.["unschedulable"] === true) return "node(s) were unschedulable";
    if (isTainted || !isReady(node.status)) return "node(s) had untolerated taint(s)";
    if (!hasLabels(node, nodeSelector)) return "node(s) didn't match Pod's node affinity/selector";
    if (cpu > 0 && request.requestedCpu(node.metadata.name) + cpu > Number(allocatable?.cpu)) return NO_CPU;
    if (!hasLabels(node, request.volumeAffinity)) return "node(s) didn't match PersistentVolume's node affinity";
    if (request.topologyKey !== undefined && node.metadata.labels?.[request.topologyKey] === undefined)
        return "node(s) didn't find available persistent volumes to bind";
    if (spread !== undefined && node.metadata.labels?.[spread] === undefined)
        return `${SKEWED} (missing required label)`;
    if (spread !== undefined && isSkewed(node, spread, request)) return SKEWED;
    return antiAffinity === true && countOn([node], request.siblings) > 0 ? OCCUPIED : "";
}

interface Taint {
    readonly key: string;
    readonly effect: string;
}

function untoleratedTaints({ spec }: KubeObject, { tolerates = [] }: AppOptions): Taint[] {
    return ((spec?.["taints"] ?? []) as Taint[]).filter(({ key }) => !tolerates.includes(key));
}

function isSoftTaint({ effect }: Taint): boolean {
    return effect === "PreferNoSchedule";
}

function isSkewed(node: KubeObject, key: string, { nodes, siblings, options }: SchedulingRequest): boolean {
    const domainOf = ({ metadata }: KubeObject): string | undefined => metadata.labels?.[key];
    const eligible = nodes.filter(
        (candidate) => domainOf(candidate) !== undefined && hasLabels(candidate, options.nodeSelector),
    );
    const inDomainOf = (candidate: KubeObject): number =>
        countOn(
            eligible.filter((other) => domainOf(other) === domainOf(candidate)),
            siblings.filter(isActive),
        );
    return inDomainOf(node) > Math.min(...eligible.map(inDomainOf));
}

function countOn(nodes: readonly KubeObject[], pods: readonly KubeObject[]): number {
    return pods.filter((pod) => nodes.some(({ metadata }) => metadata.name === nodeOf(pod))).length;
}

function summarizeReasons(reasons: readonly string[]): string {
    const counts = [...new Set(reasons)].map(
        (reason) => `${reasons.filter((other) => other === reason).length} ${reason}`,
    );
    return `0/${reasons.length} nodes are available: ${counts.sort().join(", ")}.`;
}
