/** Which pods the eviction API would refuse for their disruption budgets, and whether waiting could change that. */
import { shortList } from "../../basics/text";
import {
    type DisruptionBudget,
    hasFinished,
    type ObjectName,
    type OwnerObject,
    qualifiedName,
    type WorkloadPod,
} from "../../model/drains/workloads";
import { selectsPod } from "./baseline";
import { staysDown } from "./pod-outlook";

export interface BlockingBudget {
    /** Names the budget, the reason and its pods on the Node. */
    readonly what: string;
    /** True if waiting cannot help, and no operator is expected to move the pods. */
    readonly isPermanent: boolean;
    /** Set if relaxing the budget or adding replicas is not the first remedy. */
    readonly advice?: string;
}

interface LeavingPod extends ObjectName {
    readonly uid: string;
    readonly phase: string;
    readonly ownerKind: string | undefined;
    readonly labels?: Readonly<Record<string, string>>;
    readonly ready?: true;
}

/** Without it, every unhealthy pod may recover, and an operator may be behind every StatefulSet. */
export interface BudgetEvidence {
    /** The pods of the budgets, on any Node. */
    readonly pods: readonly WorkloadPod[];
    /** The StatefulSets of the leaving pods, by the pod's UID. */
    readonly statefulSets: ReadonlyMap<string, OwnerObject | undefined>;
    readonly now: number;
}

const NO_EVIDENCE: BudgetEvidence = { pods: [], statefulSets: new Map(), now: 0 };

/** `pods` are those that a drain is about to evict. */
export function findBlockingBudgets(
    pods: readonly LeavingPod[],
    budgets: readonly DisruptionBudget[],
    evidence = NO_EVIDENCE,
): BlockingBudget[] {
    return [
        ...pods.filter(isSubjectToBudgets).map((pod) => checkOverlappingBudgets(pod, budgets, evidence)),
        ...budgets.map((budget) => checkExhaustedBudget(budget, pods, evidence)),
    ].filter((blocker) => blocker !== undefined);
}

function isSubjectToBudgets(pod: LeavingPod): boolean {
    return pod.phase !== "Pending" && !hasFinished(pod);
}

/** Follows kube-apiserver's pkg/registry/core/pod/storage/eviction.go. */
function holds(budget: DisruptionBudget, pod: LeavingPod): boolean {
    const { status, releasesUnhealthyPods = false } = budget;
    if (status === undefined || status.disruptionsAllowed > 0 || !isSubjectToBudgets(pod) || !selectsPod(budget, pod))
        return false;
    const isMet = status.desiredHealthy > 0 && status.currentHealthy >= status.desiredHealthy;
    return pod.ready === true || !(releasesUnhealthyPods || isMet);
}

/** The eviction API refuses a pod that more than one budget selects. */
function checkOverlappingBudgets(
    pod: LeavingPod,
    budgets: readonly DisruptionBudget[],
    evidence: BudgetEvidence,
): BlockingBudget | undefined {
    const own = budgets.filter((budget) => selectsPod(budget, pod));
    if (own.length < 2) return undefined;
    const names = shortList(own.map(({ name }) => name));
    return {
        what: `pod ${qualifiedName(pod)} cannot be evicted, because it has several disruption budgets (${names})`,
        isPermanent: !own.some((budget) => mayBeReleased(pod, budget, evidence)),
        advice: "Leave the pod only one budget first.",
    };
}

function checkExhaustedBudget(
    budget: DisruptionBudget,
    pods: readonly LeavingPod[],
    evidence: BudgetEvidence,
): BlockingBudget | undefined {
    const held = pods.filter((pod) => holds(budget, pod));
    if (held.length === 0 || budget.status === undefined) return undefined;
    const { desiredHealthy, currentHealthy, expectedPods } = budget.status;
    const subject = `disruption budget ${qualifiedName(budget)} holds ${shortList(held.map(({ name }) => name))}`;
    const holdsReadyPod = held.some(({ ready }) => ready);
    const lasting = (reason: string): BlockingBudget =>
        held.every((pod) => mayBeReleased(pod, budget, evidence))
            ? { what: `${subject}: ${reason}, unless an operator releases them after the cordon`, isPermanent: false }
            : { what: `${subject}: ${reason}`, isPermanent: true };
    if (expectedPods > 0 && desiredHealthy >= expectedPods)
        return lasting(`it requires all of its pods (${expectedPods})`);

    const reason = `${currentHealthy} of ${expectedPods} pods are healthy, and it requires ${desiredHealthy}`;
    // A failing pod that this drain can evict gets a new start on another Node.
    const isEvicted = ({ uid }: WorkloadPod): boolean => pods.some((pod) => pod.uid === uid && !held.includes(pod));
    const members = evidence.pods.filter((pod) => selectsPod(budget, pod) && pod.state !== "ended");
    const down = members.filter((pod) => staysDown(pod, evidence.now) && !isEvicted(pod));
    // The surge of a rollout exceeds `expectedPods`.
    const attainable = Math.max(expectedPods, members.length) - down.length;
    const needed = holdsReadyPod ? desiredHealthy + 1 : Math.max(desiredHealthy, 1);
    if (down.length === 0 || attainable >= needed) return { what: `${subject}: ${reason}`, isPermanent: false };
    const alternative = holdsReadyPod
        ? "relax the budget"
        : "set `unhealthyPodEvictionPolicy: AlwaysAllow` in the budget";
    return {
        ...lasting(reason),
        advice: `Fix the failing pods (${shortList(down.map(({ name }) => name))}) or ${alternative} first.`,
    };
}

/**
 * Database and storage operators keep budgets that allow no eviction, and fail over once the Node is cordoned. Not all
 * of them set owner references, but their budget then selects a role: a label that the pod template does not have.
 */
function mayBeReleased(
    { uid, namespace, ownerKind }: LeavingPod,
    budget: DisruptionBudget,
    { statefulSets }: BudgetEvidence,
): boolean {
    const set = statefulSets.get(uid);
    if (set?.podLabels === undefined) return ownerKind !== undefined && ownerKind !== "ReplicaSet";
    return (
        set.owner !== undefined || budget.hasOwner === true || !selectsPod(budget, { namespace, labels: set.podLabels })
    );
}
