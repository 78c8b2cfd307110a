/**
 * Checks a node's system pods after a join or an update.
 *
 * A "component" is a DaemonSet or the "balancer": k0s's node-local load balancer, a static pod that proxies to the API
 * servers. Each component has a health check for its pod on this node, named `POD_CHECK_PREFIX` + the component's name.
 *
 * The essential components are the balancer, and the kube-proxy and CNI DaemonSets that k0s manages. Every other
 * component, such as a CSI driver, is an "add-on".
 */
import { BALANCER_KUBECONFIG } from "../../adapters/k0s/balancer";
import type { Deadline } from "../../basics/deadline";
import { CORDON_ANNOTATION } from "../../decide/host/names";
import type { PodEvidence } from "../../decide/host/startup-diagnosis";
import { findRegressions } from "../../decide/health/health";
import { hasComponentFailed, type SystemPodFacts } from "../../decide/health/system-pods";
import type { NodeObject } from "../../model/cluster";
import { type NodeHealth, PASSED, POD_CHECK_PREFIX } from "../../model/checks/health";
import { BALANCER_POD_NAME, REQUIRED_DAEMON_SETS, type SystemPod } from "../../model/checks/system-pods";
import { listUnfinishedUpdates } from "../../model/rollout/rollout-turn";
import { hasHook } from "../hooks";
import { probeLocalBalancer } from "../node/balancer";
import { requiredHealthOf, type NodeHealthContext } from "../node/node-host";
import { readSystemFacts, healthFromStatuses } from "./measure";

const BALANCER_CHECK = POD_CHECK_PREFIX + BALANCER_POD_NAME;

/**
 * True if the node's unfinished update may itself be keeping an add-on's pod unhealthy. Waiting for the pod would then
 * be futile, so the caller postpones that check.
 */
export async function mayRecoverAfterUpdate(host: NodeHealthContext, node: NodeObject): Promise<boolean> {
    // The Node's annotations show an upgrade in progress. The user's `beforeUpgrade` hook may have paused the add-on
    // until `afterUpgrade` runs.
    if (listUnfinishedUpdates(node).includes("upgrade") && hasUpgradeHooks(host)) return true;
    // The add-on may need another pod that stays Pending while pulumi-mke has this Node cordoned.
    return CORDON_ANNOTATION in node.annotations && (await host.cluster.kube.workloads.unscheduledPods()).length > 0;
}

export function hasUpgradeHooks(host: NodeHealthContext): boolean {
    return hasHook(host, "beforeUpgrade") && hasHook(host, "afterUpgrade");
}

/** Lists the pods that the health check still waits for, and those that are Ready, to help diagnose the wait. */
export async function collectPodEvidence(
    host: NodeHealthContext,
    node: NodeObject,
    deadline: Deadline,
): Promise<PodEvidence> {
    const { pods, expected, health } = await readNodePods(host, node, deadline);
    const awaited: Pick<SystemPod, "name" | "fault">[] = [];
    // Stands in for the balancer's pod if the API does not list that pod yet.
    const balancer = { name: `${BALANCER_POD_NAME}-${node.name}`, fault: undefined };
    for (const check of Object.keys(findRegressions(expected, health))) {
        const pod = findPodForCheck(check, pods);
        if (pod !== undefined) awaited.push(pod);
        else if (check === BALANCER_CHECK) awaited.push(balancer);
    }
    return { awaited, ready: pods.filter(({ ready }) => ready).map(({ name }) => name) };
}

export function findPodForCheck(check: string, pods: readonly SystemPod[]): SystemPod | undefined {
    return pods.find(({ component = "", deleting }) => POD_CHECK_PREFIX + component === check && !deleting);
}

export interface NodePods extends SystemPodFacts {
    /** The current result of each check. */
    readonly health: NodeHealth;
    /**
     * The checks that must pass: normally those of the essential components, plus all checks that passed before the
     * update. `requiredHealthOf` decides the exceptions.
     */
    readonly expected: NodeHealth;
}

export async function readNodePods(host: NodeHealthContext, node: NodeObject, deadline: Deadline): Promise<NodePods> {
    const facts = await readSystemFacts(host.cluster, node);
    const { pods, daemonSets } = facts;
    const visibleComponents = [...pods.map(({ component }) => component), ...daemonSets.map(({ name }) => name)];
    const statusHealth = healthFromStatuses({
        ...facts,
        expectedComponents: await findUpcomingComponents(host, visibleComponents, deadline),
    });
    // The balancer may already work while its pod's status still says otherwise. So test the balancer directly, unless
    // the pod has definitely failed.
    const mayStatusLag =
        statusHealth[BALANCER_CHECK]?.status === "failing" && !hasComponentFailed(pods, BALANCER_POD_NAME);
    const isServing = mayStatusLag && (await probeLocalBalancer(host, deadline)) === "serves";
    const health = isServing ? { ...statusHealth, [BALANCER_CHECK]: PASSED } : statusHealth;
    return { ...facts, health, expected: requiredHealthOf(host, daemonSets) };
}

/**
 * Returns the components that k0s is going to start, but that the API does not show yet. Without them, the health check
 * could pass before their pods exist. Each is detected by a file that k0s writes for it.
 */
async function findUpcomingComponents(
    { kind, target, cluster, clusterFacts, nodeName }: NodeHealthContext,
    visibleComponents: readonly (string | undefined)[],
    deadline: Deadline,
): Promise<string[]> {
    // Only the cluster's first Node can register before the DaemonSets exist. Look for their manifests on
    // `cluster.helperController`, the controller through which the cluster is accessed.
    const isFirstNode = clusterFacts.nodes.every(({ name }) => name === nodeName);
    const manifests = Object.entries(isFirstNode ? REQUIRED_DAEMON_SETS : {}).map(([component, path]) => ({
        component,
        host: cluster.helperController,
        path: `${cluster.helperControllerFacts.dataDir}/${path}`,
    }));
    // Only a controller can register before its balancer runs, because its kubelet bypasses the balancer. A worker
    // registers through the balancer.
    const balancer =
        kind === "controller" ? [{ component: BALANCER_POD_NAME, host: target, path: BALANCER_KUBECONFIG }] : [];
    const checks = [...balancer, ...manifests]
        .filter(({ component }) => !visibleComponents.includes(component))
        .map(async ({ component, host, path }) => ((await host.exists(path, deadline)) ? [component] : []));
    return (await Promise.all(checks)).flat();
}
