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

const FEASIBLE = "";
const NO_CPU = "Insufficient cpu";
const SPREAD_VIOLATED = "node(s) didn't match pod topology spread constraints";
const ANTI_AFFINITY_VIOLATED = "node(s) didn't match pod anti-affinity rules";
const NO_VICTIMS = "No preemption victims found for incoming pod";
const NO_PREEMPTION = "Preemption is not helpful for scheduling";

/**
 * Returns the feasible Node with the fewest untolerated `PreferNoSchedule` taints and then the fewest siblings,
 * or the message of the `PodScheduled` condition.
 */
export function schedule(request: SchedulingRequest): KubeObject | string {
    const { nodes, siblings, claimError, options } = request;
    if (nodes.length === 0) return "no nodes available to schedule pods";
    if (claimError !== undefined) {
        const preemption = summarizeReasons(nodes.map(() => NO_PREEMPTION));
        return `0/${nodes.length} nodes are available: ${claimError}. preemption: ${preemption}`;
    }
    const softTaintCount = (node: KubeObject) => untoleratedTaints(node, options).filter(isSoftTaint).length;
    const reasons = nodes.map((node) => rejectionReason(node, request));
    const [bestNode] = nodes
        .filter((_, index) => reasons[index] === FEASIBLE)
        .sort(
            (a, b) => softTaintCount(a) - softTaintCount(b) || countPodsOn([a], siblings) - countPodsOn([b], siblings),
        );
    if (bestNode !== undefined) return bestNode;
    const preemptable = [NO_CPU, SPREAD_VIOLATED, ANTI_AFFINITY_VIOLATED];
    const preemption = reasons.map((reason) => (preemptable.includes(reason) ? NO_VICTIMS : NO_PREEMPTION));
    return `${summarizeReasons(reasons)} no new claims to deallocate, preemption: ${summarizeReasons(preemption)}`;
}

/** Returns the message of the first filter that rejects the Node, or `FEASIBLE`. */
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
        return `${SPREAD_VIOLATED} (missing required label)`;
    if (spread !== undefined && isSkewed(node, spread, request)) return SPREAD_VIOLATED;
    return antiAffinity === true && countPodsOn([node], request.siblings) > 0 ? ANTI_AFFINITY_VIOLATED : FEASIBLE;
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

/** Returns true if the Node's topology domain already has more siblings than the emptiest domain. */
function isSkewed(node: KubeObject, topologyKey: string, { nodes, siblings, options }: SchedulingRequest): boolean {
    const domainOf = ({ metadata }: KubeObject) => metadata.labels?.[topologyKey];
    const eligibleNodes = nodes.filter((candidate) => hasLabels(candidate, options.nodeSelector));
    const siblingsIn = (domain: string | undefined) => {
        const domainNodes = eligibleNodes.filter((candidate) => domainOf(candidate) === domain);
        return countPodsOn(domainNodes, siblings.filter(isActive));
    };
    const domains = eligibleNodes.map(domainOf).filter((domain) => domain !== undefined);
    return siblingsIn(domainOf(node)) > Math.min(...domains.map(siblingsIn));
}

function countPodsOn(nodes: readonly KubeObject[], pods: readonly KubeObject[]): number {
    return pods.filter((pod) => nodes.some(({ metadata }) => metadata.name === nodeOf(pod))).length;
}

function summarizeReasons(reasons: readonly string[]): string {
    const countOf = (reason: string) => reasons.filter((candidate) => candidate === reason).length;
    const counts = [...new Set(reasons)].map((reason) => `${countOf(reason)} ${reason}`);
    return `0/${reasons.length} nodes are available: ${counts.sort().join(", ")}.`;
}
