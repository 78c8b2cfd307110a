/** Which pods of a leaving Node must find room on another. */
import {
    isBuiltIn,
    type ObservedWorkload,
    type PreJoinRecord,
    workloadName,
    type WorkloadPod,
} from "../../model/drains/workloads";
import { isPinned } from "./placement";
import { readyPods } from "./recovery";
import { type RuleSettings, treatmentOf } from "./rules";
import { claimsOf } from "./volumes";

export interface DisplacementContext {
    readonly drain: RuleSettings;
    /** The volumes that the removal strands. */
    readonly volumes: readonly { readonly claim: string }[];
    readonly isReplacement: boolean;
    readonly preJoin: PreJoinRecord | undefined;
}

export function selectDisplaced(
    workloads: readonly ObservedWorkload[],
    nodeName: string,
    context: DisplacementContext,
): WorkloadPod[] {
    return workloads.filter(isBuiltIn).flatMap((workload) => {
        const ready = readyPods(workload);
        // A pod that was Pending before the new Nodes joined has room only while old and new Nodes overlap.
        const surplus = ready.length - (context.preJoin?.ready[workloadName(workload)] ?? Infinity);
        return ready
            .filter((pod) => pod.nodeName === nodeName && needsRoom(pod, workload, context))
            .slice(Math.max(0, surplus));
    });
}

/** The pods that a running drain has evicted, and whose replacements have no Node yet, as in a StatefulSet. */
export function selectUnreplaced(
    workloads: readonly ObservedWorkload[],
    nodeName: string,
    context: DisplacementContext,
): WorkloadPod[] {
    return workloads.filter(isBuiltIn).flatMap((workload) => {
        const { pods, replicas = 0 } = workload;
        const placed = pods.filter((pod) => pod.state !== "ended" && pod.nodeName !== undefined);
        return pods
            .filter(
                (pod) =>
                    pod.nodeName === nodeName && pod.gracePeriod !== undefined && needsRoom(pod, workload, context),
            )
            .slice(0, Math.max(0, replicas - placed.length));
    });
}

function needsRoom(pod: WorkloadPod, { controller }: ObservedWorkload, context: DisplacementContext): boolean {
    const { pods, volumes } = treatmentOf(context.drain, pod);
    if (pods !== "evict") return false;
    const hasStrandedVolume = context.volumes.some(({ claim }) => claimsOf(pod).includes(claim));
    // A volume's own loss covers its pod, and k0s scales its pods down with the Nodes.
    if (!isPinned(pod)) return !hasStrandedVolume && pod.namespace !== "kube-system";
    // An operator may run a Deployment for each Node, and delete it during the drain, as Rook does with its exporters.
    if (context.isReplacement && controller !== undefined && pod.claims.length === 0) return false;
    return !hasStrandedVolume || volumes === "discard" || volumes === "recreate";
}
