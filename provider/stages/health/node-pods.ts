/** Checks a node's system pods after a join or a change. */
import { BALANCER_KUBECONFIG } from "../../adapters/k0s/balancer";
import type { Deadline } from "../../basics/deadline";
import { CORDON_ANNOTATION } from "../../decide/host/names";
import type { PodEvidence } from "../../decide/host/startup-diagnosis";
import { findRegressions } from "../../decide/state/health";
import { hasComponentFailed, type SystemPodFacts } from "../../decide/state/system-pods";
import type { NodeObject } from "../../model/cluster";
import { type NodeHealth, PASSED, POD_CHECK_PREFIX } from "../../model/health";
import { BALANCER_POD_NAME, REQUIRED_DAEMON_SETS, type SystemPod } from "../../model/system-pods";
import { listUnfinishedTurns } from "../../model/rollout-turn";
import { hasHook } from "../hooks";
import { probeLocalBalancer } from "../node/balancer";
import { requiredHealthOf, type NodeHost } from "../node/node-host";
import { readSystemFacts, healthFromStatuses } from "./measure";

/**
 * True if an add-on's pod may be unable to recover until the node's update ends. For example, it needs a pod that the
 * cordon keeps Pending, or the `beforeUpgrade` hook has paused it until `afterUpgrade`.
 */
export async function mayRecoverAfterUpdate(host: NodeHost, node: NodeObject): Promise<boolean> {
    if (listUnfinishedTurns(node).includes("upgrade") && hasUpgradeHooks(host)) return true;
    // `podsOn("")` lists the unscheduled pods.
    return CORDON_ANNOTATION in node.annotations && (await host.cluster.kube.podsOn("")).length > 0;
}

export function hasUpgradeHooks(host: NodeHost): boolean {
    return hasHook(host, "beforeUpgrade") && hasHook(host, "afterUpgrade");
}

/** Lists the pods that the health check still waits for, and those that are Ready, to help diagnose the wait. */
export async function collectPodEvidence(host: NodeHost, node: NodeObject, deadline: Deadline): Promise<PodEvidence> {
    const { pods, expected, health } = await readNodePods(host, node, deadline);
    const balancer = { name: `${BALANCER_POD_NAME}-${node.name}`, fault: undefined };
    return {
        awaited: Object.keys(findRegressions(expected, health)).flatMap(
            (check) => findPodForCheck(check, pods) ?? (check === POD_CHECK_PREFIX + BALANCER_POD_NAME ? balancer : []),
        ),
        ready: pods.filter(({ ready }) => ready).map(({ name }) => name),
    };
}

export function findPodForCheck(check: string, pods: readonly SystemPod[]): SystemPod | undefined {
    return pods.find(({ component = "", deleting }) => POD_CHECK_PREFIX + component === check && !deleting);
}

export interface NodePods extends SystemPodFacts {
    readonly health: NodeHealth;
    readonly expected: NodeHealth;
}

export async function readNodePods(host: NodeHost, node: NodeObject, deadline: Deadline): Promise<NodePods> {
    const facts = await readSystemFacts(host.cluster, node);
    const { pods, daemonSets } = facts;
    const visibleComponents = [...pods.map(({ component }) => component), ...daemonSets.map(({ name }) => name)];
    const statusHealth = healthFromStatuses({
        ...facts,
        expectedComponents: await findUpcomingComponents(host, visibleComponents, deadline),
    });
    // The balancer pod's status can lag, so test the balancer directly unless the pod has definitely failed.
    const mayStatusLag =
        statusHealth[POD_CHECK_PREFIX + BALANCER_POD_NAME]?.status === "failing" &&
        !hasComponentFailed(pods, BALANCER_POD_NAME);
    const isServing = mayStatusLag && (await probeLocalBalancer(host, deadline)) === "serves";
    const health = { ...statusHealth, ...(isServing && { [POD_CHECK_PREFIX + BALANCER_POD_NAME]: PASSED }) };
    return { ...facts, health, expected: requiredHealthOf(host, daemonSets) };
}

/**
 * Returns the system components that the API does not show yet, but that k0s will start according to its files on the
 * hosts. The node-local load balancer is looked up only on controllers: their kubelet bypasses it, whereas a worker
 * that has registered must already be running it. DaemonSets are looked up only for the cluster's first Node, because
 * they already exist when later Nodes join.
 */
async function findUpcomingComponents(
    { kind, target, cluster, clusterFacts, nodeName }: NodeHost,
    visibleComponents: readonly (string | undefined)[],
    deadline: Deadline,
): Promise<string[]> {
    const isFirstNode = clusterFacts.nodes.every(({ name }) => name === nodeName);
    const manifests = Object.entries(isFirstNode ? REQUIRED_DAEMON_SETS : {}).map(([component, path]) => ({
        component,
        host: cluster.helper,
        path: `${cluster.helperFacts.dataDir}/${path}`,
    }));
    const balancer =
        kind === "controller" ? [{ component: BALANCER_POD_NAME, host: target, path: BALANCER_KUBECONFIG }] : [];
    const checks = [...balancer, ...manifests]
        .filter(({ component }) => !visibleComponents.includes(component))
        .map(async ({ component, host, path }) => ((await host.exists(path, deadline)) ? [component] : []));
    return (await Promise.all(checks)).flat();
}
