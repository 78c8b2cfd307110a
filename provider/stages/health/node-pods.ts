/** Checks a node's system pods after a join or a change. */
import { BALANCER_KUBECONFIG } from "../../adapters/k0s/balancer";
import type { Deadline } from "../../basics/deadline";
import { CORDON_ANNOTATION } from "../../decide/host/names";
import type { PodEvidence } from "../../decide/host/wait-cause";
import { regressions } from "../../decide/state/health";
import { hasFailed, type SystemFacts } from "../../decide/state/system-pods";
import type { NodeObject } from "../../model/cluster";
import { type NodeHealth, PASSED, POD_CHECK } from "../../model/health";
import { BALANCER, REQUIRED_DAEMON_SETS, type SystemPod } from "../../model/system-pods";
import { unfinishedWork } from "../../model/turn";
import { hasHook } from "../hooks";
import { tryBalancer } from "../node/balancer";
import { expectedOf, type NodeHost } from "../node/node-host";
import { readSystemFacts, reportedHealth } from "./measure";

/**
 * True if an add-on's pod may be unable to recover until the node's update ends. For example, it needs a pod that the
 * cordon keeps Pending, or the `beforeUpgrade` hook has paused it until `afterUpgrade`.
 */
export async function mayAwaitEndOfTurn(host: NodeHost, node: NodeObject): Promise<boolean> {
    if (unfinishedWork(node).includes("upgrade") && hasUpgradeHooks(host)) return true;
    // `podsOn("")` lists the unscheduled pods.
    return CORDON_ANNOTATION in node.annotations && (await host.cluster.kube.podsOn("")).length > 0;
}

export function hasUpgradeHooks(host: NodeHost): boolean {
    return hasHook(host, "beforeUpgrade") && hasHook(host, "afterUpgrade");
}

/** Lists the pods that the health check still waits for, and those that are Ready, to help diagnose the wait. */
export async function podEvidence(host: NodeHost, node: NodeObject, deadline: Deadline): Promise<PodEvidence> {
    const { pods, expected, health } = await readPods(host, node, deadline);
    const balancer = { name: `${BALANCER}-${node.name}`, fault: undefined };
    return {
        awaited: Object.keys(regressions(expected, health)).flatMap(
            (check) => podOf(check, pods) ?? (check === POD_CHECK + BALANCER ? balancer : []),
        ),
        ready: pods.filter(({ ready }) => ready).map(({ name }) => name),
    };
}

export function podOf(check: string, pods: readonly SystemPod[]): SystemPod | undefined {
    return pods.find(({ component = "", deleting }) => POD_CHECK + component === check && !deleting);
}

export interface NodePods extends SystemFacts {
    readonly health: NodeHealth;
    readonly expected: NodeHealth;
}

export async function readPods(host: NodeHost, node: NodeObject, deadline: Deadline): Promise<NodePods> {
    const facts = await readSystemFacts(host.cluster, node);
    const { pods, daemonSets } = facts;
    const known = [...pods.map(({ component }) => component), ...daemonSets.map(({ name }) => name)];
    const reported = reportedHealth({ ...facts, announced: await announcedComponents(host, known, deadline) });
    // The balancer pod's status can lag, so test the balancer directly unless the pod has definitely failed.
    const mayLag = reported[POD_CHECK + BALANCER]?.status === "failing" && !hasFailed(pods, BALANCER);
    const isServing = mayLag && (await tryBalancer(host, deadline)) === "serves";
    const health = { ...reported, ...(isServing && { [POD_CHECK + BALANCER]: PASSED }) };
    return { ...facts, health, expected: expectedOf(host, daemonSets) };
}

/**
 * Returns the system components that the API does not show yet, but that k0s will start according to its files on the
 * hosts. The node-local load balancer is looked up only on controllers: their kubelet bypasses it, whereas a worker
 * that has registered must already be running it. DaemonSets are looked up only for the cluster's first Node, because
 * they already exist when later Nodes join.
 */
async function announcedComponents(
    { kind, target, cluster, clusterFacts, nodeName }: NodeHost,
    known: readonly (string | undefined)[],
    deadline: Deadline,
): Promise<string[]> {
    const isFirst = clusterFacts.nodes.every(({ name }) => name === nodeName);
    const manifests = Object.entries(isFirst ? REQUIRED_DAEMON_SETS : {}).map(([component, path]) => ({
        component,
        host: cluster.helper,
        path: `${cluster.helperFacts.dataDir}/${path}`,
    }));
    const balancer = kind === "controller" ? [{ component: BALANCER, host: target, path: BALANCER_KUBECONFIG }] : [];
    const checks = [...balancer, ...manifests]
        .filter(({ component }) => !known.includes(component))
        .map(async ({ component, host, path }) => ((await host.exists(path, deadline)) ? [component] : []));
    return (await Promise.all(checks)).flat();
}
