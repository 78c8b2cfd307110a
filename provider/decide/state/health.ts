/**
 * Compares a node's health with its baseline, the health check results from before a change. Every check that passed
 * then must pass afterwards (safety.md 36).
 */
import type { NodeObject, NodeTaint } from "../../model/cluster";
import {
    markAllPassed,
    HEALTH_CHECK,
    filterHealth,
    type NodeHealth,
    OUTBOUND_CHECK_PREFIX,
    toCheckOutcome,
} from "../../model/health";
import { describeNotReady } from "./readiness";

/** The checks that passed `before` and do not pass `after`. A check that no longer applies is not among them. */
export function findRegressions(before: NodeHealth, after: NodeHealth): NodeHealth {
    return filterHealth(nonPassingChecks(after), (check) => before[check]?.status === "ok");
}

export function nonPassingChecks(health: NodeHealth): NodeHealth {
    return filterHealth(health, (_, { status }) => status !== "ok");
}

export function failingChecks(health: NodeHealth): NodeHealth {
    return filterHealth(health, (_, { status }) => status === "failing");
}

export function collectReasons(health: NodeHealth): string[] {
    return [...new Set(Object.values(health).flatMap(({ what }) => what ?? []))];
}

/**
 * The results expected after a change: those of the baseline, plus a pass for each check in `requiredChecks` that the
 * baseline lacks. A new node has no baseline. If the CNI or kube-proxy was failing before, a new pod need not start.
 */
export function expectedHealth(requiredChecks: readonly string[], baseline: NodeHealth = {}): NodeHealth {
    const hasNetwork =
        requiredChecks.length > 0 && requiredChecks.every((check) => baseline[check]?.status !== "failing");
    return {
        ...markAllPassed([...requiredChecks, ...(hasNetwork ? [HEALTH_CHECK.address, HEALTH_CHECK.local] : [])]),
        ...baseline,
    };
}

/** The health checks that need only the Node object. */
export function nodeConditions(node: NodeObject): NodeHealth {
    const taints = node.taints.filter(isConditionTaint).map(({ key }) => key);
    return {
        [HEALTH_CHECK.ready]: toCheckOutcome(node.ready, describeNotReady(node)),
        [HEALTH_CHECK.schedulable]: toCheckOutcome(
            taints.length === 0,
            `Node ${node.name} has the taint ${taints.join(", ")}`,
        ),
    };
}

/**
 * A taint that reports a condition, such as disk pressure or a Node that no cloud controller has initialized. The
 * cordon taint does not count.
 */
export function isConditionTaint({ key, effect }: NodeTaint): boolean {
    const isReserved = /^node\.(cloudprovider\.)?kubernetes\.io\//.test(key);
    return isReserved && key !== "node.kubernetes.io/unschedulable" && effect !== "PreferNoSchedule";
}

/**
 * Why a new node's pods appear to be cut off from all other nodes, or undefined. If the inbound check could run, only
 * its result counts, because only inbound traffic uses the node's own pod addresses. Otherwise all outbound checks must
 * have failed.
 */
export function describeIsolation(health: NodeHealth): string | undefined {
    const inbound = health[HEALTH_CHECK.inbound];
    const outbound = Object.values(filterHealth(health, (check) => check.startsWith(OUTBOUND_CHECK_PREFIX)));
    const outcomes = inbound === undefined || inbound.status === "pending" ? outbound : [inbound];
    return outcomes.every(({ status }) => status === "failing") ? outcomes[0]?.what : undefined;
}
