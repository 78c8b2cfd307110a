/**
 * Predicts which disruption budgets would block a drain. It only reads, because even a dry-run eviction calls admission
 * webhooks.
 */
import type { DisruptionBudget, Kube, PodObject } from "../../adapters/kube";
import { shortList } from "../../basics/text";
import { treatmentOf } from "../../decide/workloads/rules";
import type { DrainInputs } from "../../model/inputs";
import { selectsPod } from "../../decide/workloads/baseline";
import { podsToEvict } from "./drain-round";
import { qualifiedName, type WorkloadPod } from "../../model/workloads";

export interface BlockingBudget {
    /** Names the budget, the reason and its pods on the Node. */
    readonly what: string;
    /**
     * True if waiting cannot help: the budget allows no eviction even if all its pods are healthy, and no operator is
     * expected to move the pods.
     */
    readonly isPermanent: boolean;
}

export async function forecastBlockingBudgets(
    kube: Kube,
    nodeName: string,
    settings: Partial<DrainInputs> = {},
): Promise<BlockingBudget[]> {
    const pods = podsToEvict(await kube.podsOn(nodeName), settings).filter(
        (pod) => !pod.deleting && treatmentOf(settings, pod).pods !== "wait",
    );
    return pods.length === 0 ? [] : findBlockingBudgets(pods, await kube.disruptionBudgets());
}

/** The pods, on any Node, that share a budget with one of `pods`. */
export async function readPodsOfBudgets(
    kube: Kube,
    pods: readonly PodObject[],
    budgets: readonly DisruptionBudget[],
): Promise<WorkloadPod[]> {
    const found = new Map<string, WorkloadPod>();
    for (const { namespace, selector = [] } of budgets.filter((budget) => pods.some((pod) => selectsPod(budget, pod))))
        for (const pod of await kube.workloads.podsInNamespace(namespace, selector)) found.set(pod.uid, pod);
    return [...found.values()];
}

/** Only Ready pods count: whether a budget protects the others depends on its policy and on their phase. */
export function findBlockingBudgets(
    pods: readonly PodObject[],
    budgets: readonly DisruptionBudget[],
): BlockingBudget[] {
    const readyPods = pods.filter((pod) => pod.ready === true);
    const overlappingBudgets = readyPods.map((pod) => checkOverlappingBudgets(pod, budgets));
    const exhaustedBudgets = budgets.map((budget) => checkExhaustedBudget(budget, readyPods));
    return [...overlappingBudgets, ...exhaustedBudgets].filter((blocker) => blocker !== undefined);
}

/** The eviction API refuses a pod that more than one budget selects. */
function checkOverlappingBudgets(pod: PodObject, budgets: readonly DisruptionBudget[]): BlockingBudget | undefined {
    const names = budgets.filter((budget) => selectsPod(budget, pod)).map(({ name }) => name);
    const what = `pod ${qualifiedName(pod)} cannot be evicted, because it has several disruption budgets (${shortList(names)})`;
    return names.length > 1 ? { what, isPermanent: !mayBeOperatorManaged(pod) } : undefined;
}

/** Reports the budget if it selects one of the pods and currently allows no disruption. */
function checkExhaustedBudget(budget: DisruptionBudget, readyPods: readonly PodObject[]): BlockingBudget | undefined {
    const { status } = budget;
    const protectedPods = readyPods.filter((pod) => selectsPod(budget, pod));
    if (protectedPods.length === 0 || status === undefined || status.disruptionsAllowed > 0) return undefined;
    const { desiredHealthy, currentHealthy, expectedPods } = status;
    const requiresAllPods = expectedPods > 0 && desiredHealthy >= expectedPods;
    const reason = requiresAllPods
        ? `it requires all of its pods (${expectedPods})`
        : `${currentHealthy} of ${expectedPods} pods are healthy, and it requires ${desiredHealthy}`;
    const what = `disruption budget ${qualifiedName(budget)} holds ${shortList(protectedPods.map(({ name }) => name))}: ${reason}`;
    if (requiresAllPods && protectedPods.every(mayBeOperatorManaged))
        return { what: `${what}, unless an operator releases them after the cordon`, isPermanent: false };
    return { what, isPermanent: requiresAllPods };
}

/**
 * True if an operator may manage the pod. Database and storage operators keep budgets that allow no eviction, and move
 * their pods themselves once the Node is cordoned. StatefulSet pods count too, because many operators use StatefulSets.
 */
function mayBeOperatorManaged({ ownerKind }: PodObject): boolean {
    return ownerKind !== undefined && ownerKind !== "ReplicaSet";
}
