/**
 * Each drain protects a workload as if it were the only drain. If w1 and w2 hold both replicas and drain at once, each
 * counts on the other's replica. So Nodes drain together only if they hold a small part of what they share.
 */
import type { DrainShare } from "../../model/drains/drain-memory";
import {
    type ObservedWorkload,
    qualifiedName,
    workloadName,
    type WorkloadPod,
    type DisruptionBudget,
} from "../../model/drains/workloads";
import { selectsPod } from "./baseline";

/** A third leaves every majority intact. */
const REPLICAS_PER_EVICTION = 3;

/** What the eviction of `pods`, all of one Node, takes from each workload and disruption budget. */
export function sharesOf(
    pods: readonly WorkloadPod[],
    workloads: readonly ObservedWorkload[],
    budgets: readonly DisruptionBudget[],
): DrainShare[] {
    const uids = new Set(pods.map(({ uid }) => uid));
    const ofWorkloads = workloads.map((workload) => ({
        // An operator may run each replica as a workload of its own.
        name: workloadName((workload.replicas === 1 ? workload.controller : undefined) ?? workload),
        count: workload.pods.filter(({ uid }) => uids.has(uid)).length,
        limit: Math.floor(workload.ready / REPLICAS_PER_EVICTION),
    }));
    // Drains that queued for a budget would use up their `drain.timeout` meanwhile.
    const ofBudgets = budgets.map((budget) => ({
        name: `PodDisruptionBudget ${qualifiedName(budget)}`,
        count: pods.filter((pod) => selectsPod(budget, pod)).length,
        limit: (budget.status?.expectedPods ?? 0) - (budget.status?.desiredHealthy ?? 0),
    }));
    return [...ofWorkloads, ...ofBudgets].filter(({ count }) => count > 0);
}

/** The draining Nodes that a drain with these shares must wait for. A drain that shares nothing never waits. */
export function findConflictingDrains(
    shares: readonly DrainShare[],
    running: ReadonlyMap<string, readonly DrainShare[]>,
): string[] {
    const taken = [...running].flatMap(([nodeName, held]) => held.map((share) => ({ ...share, nodeName })));
    const conflicts = shares.flatMap(({ name, count, limit }) => {
        const others = taken.filter((share) => share.name === name);
        return others.reduce((sum, share) => sum + share.count, count) > limit ? others : [];
    });
    return [...new Set(conflicts.map(({ nodeName }) => nodeName))];
}

/** The Nodes whose drain got its turn before that of `nodeName`, and has not ended. */
export function listEarlierDrains(nodeName: string, running: ReadonlyMap<string, unknown>): string[] {
    const names = [...running.keys()];
    return names.slice(0, Math.max(0, names.indexOf(nodeName)));
}
