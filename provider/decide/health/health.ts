/**
 * Decides whether a change, such as an upgrade, has harmed a node. A `NodeHealth` maps the name of each health check to
 * its result. The "baseline" is the `NodeHealth` from before the change. Every check that passed in the baseline must
 * pass again afterwards (safety.md 36).
 *
 * Some checks test the pod network with a "probe pod", a temporary pod on the node.
 */
import type { NodeObject, NodeTaint } from "../../model/cluster";
import {
    markAllPassed,
    HEALTH_CHECK,
    filterHealth,
    type NodeHealth,
    OUTBOUND_CHECK_PREFIX,
    toCheckOutcome,
} from "../../model/checks/health";
import { describeNotReady } from "./readiness";

/** The checks that passed `before` and do not pass `after`. Ignores checks that are absent from `after`. */
export function findRegressions(before: NodeHealth, after: NodeHealth): NodeHealth {
    return filterHealth(nonPassingChecks(after), (check) => before[check]?.status === "ok");
}

/** The `latest` results, in which every check that passed `earlier` still counts as passed. */
export function withEarlierPasses(earlier: NodeHealth, latest: NodeHealth): NodeHealth {
    return { ...latest, ...filterHealth(earlier, (_, { status }) => status === "ok") };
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
 * Returns the results that are expected after a change. A result in the baseline always takes precedence, so a check
 * that was already failing may keep failing. A new node has no baseline.
 *
 * `networkPodChecks` names the checks of the network's system pods: the CNI, kube-proxy and the node-local load
 * balancer. They are expected to pass. The list is empty if the operation does not wait for pods.
 */
export function expectedHealth(networkPodChecks: readonly string[], baseline: NodeHealth = {}): NodeHealth {
    // If none of those pods was failing, the probe pod must also get an IP address (`address`) and be reachable from
    // its own host (`local`).
    const expectsPodNetwork =
        networkPodChecks.length > 0 && networkPodChecks.every((check) => baseline[check]?.status !== "failing");
    return {
        ...markAllPassed([
            ...networkPodChecks,
            ...(expectsPodNetwork ? [HEALTH_CHECK.address, HEALTH_CHECK.local] : []),
        ]),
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
 * Returns the reason if a new node's pods appear to be cut off from all other nodes. There are two kinds of evidence:
 * - The inbound check connects from another node to this node's probe pod.
 * - Each outbound check connects from this host to another node's pod network.
 *
 * Only the inbound check uses this node's own pod addresses, so its result alone decides. If the inbound check has no
 * result, the node counts as isolated only if all outbound checks failed.
 */
export function describeIsolation(health: NodeHealth): string | undefined {
    const inbound = health[HEALTH_CHECK.inbound];
    const outbound = Object.values(filterHealth(health, (check) => check.startsWith(OUTBOUND_CHECK_PREFIX)));
    const outcomes = inbound === undefined || inbound.status === "pending" ? outbound : [inbound];
    return outcomes.every(({ status }) => status === "failing") ? outcomes[0]?.what : undefined;
}
