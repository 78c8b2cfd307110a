/**
 * Decides which health checks a node must pass after it joins or changes. The checks cover its system pods and its pod
 * network. Before a running node is changed, its check results are saved as its "baseline". A check that passed in the
 * baseline must pass again afterwards.
 */
import type { Deadline } from "../../basics/deadline";
import { expectedHealth } from "../../decide/health/health";
import { minimumChecks } from "../../decide/health/system-pods";
import { haveCommonAddress } from "../../model/addresses";
import type { ClusterFacts } from "../../model/cluster";
import type { NodeHealth } from "../../model/checks/health";
import type { DaemonSet } from "../../model/checks/system-pods";
import type { HostOperation, HostContext } from "../operation";

/**
 * What the health checks need to know about a node with a kubelet. Narrower than `HostOperation`, so that a restore can
 * use it too.
 */
export interface NodeHealthContext
    extends
        HostContext,
        Pick<HostOperation, "cluster" | "nodeName" | "isForDeadNode" | "hostOf" | "acceptedDegradedNodes"> {
    readonly clusterFacts: Pick<ClusterFacts, "nodes">;
}

export interface PodWaitOptions {
    readonly stage: string;
    readonly deadline: Deadline;
    /** The last sentence of an error's advice: how to retry. Default: run `pulumi up` again. */
    readonly retryAdvice?: string;
    /**
     * Checks that must pass outright. Normally a check may stay "pending", for example because the cordon keeps a pod
     * from being scheduled. The wait after the uncordon sets this field to the baseline, so that "pending" no longer
     * suffices.
     */
    readonly required?: NodeHealth;
    /**
     * The Pulumi program has changed the Node's labels or taints, so a DaemonSet may legitimately remove its pod from
     * the Node.
     */
    readonly mayLoseDaemonSetPods?: boolean;
    /** `requirePodTraffic` follows, so the wait does not warn of pods that are cut off. */
    readonly isTrafficCheckedLater?: boolean;
}

/**
 * Whether the node's system pods must work before the operation succeeds. They must, with two exceptions:
 * - The user has set `waitFor: "registered"`.
 * - The operation replaces a dead node (`isForDeadNode`). That is urgent, and the pods may depend on a node that is
 *   down.
 *
 * The second exception does not apply to a rebuild (removing and rejoining the same node) if all other Nodes are Ready.
 */
export function shouldWaitForPods({
    inputs,
    isForDeadNode,
    progress,
    clusterFacts,
    nodeName,
}: NodeHealthContext): boolean {
    const isRebuildInHealthyCluster =
        progress.origin === "rebuilt" && clusterFacts.nodes.every(({ name, ready }) => ready || name === nodeName);
    return inputs.waitFor !== "registered" && (!isForDeadNode || isRebuildInHealthyCluster);
}

/** True if the user has waived the health checks by listing the node's name or host in `PULUMI_MKE_ACCEPT_DEGRADED`. */
export function isHealthWaived({
    acceptedDegradedNodes,
    nodeName,
    inputs,
}: Pick<NodeHealthContext, "acceptedDegradedNodes" | "nodeName" | "inputs">): boolean {
    return haveCommonAddress(acceptedDegradedNodes, [nodeName, inputs.host]);
}

/**
 * The health checks that the node must pass: those that passed in its baseline and, if `shouldWaitForPods`, those of
 * the essential system pods (the node-local load balancer, kube-proxy and the CNI).
 */
export function requiredHealthOf(host: NodeHealthContext, daemonSets: readonly DaemonSet[] = []): NodeHealth {
    if (isHealthWaived(host)) return {};
    return expectedHealth(shouldWaitForPods(host) ? minimumChecks(daemonSets) : [], host.progress.baseline);
}

/**
 * The advice for a failed health check. A baseline means that a running node is being updated. The update appends its
 * own retry instructions, so they are omitted here.
 */
export function healthCheckAdvice(
    { progress }: NodeHealthContext,
    { retryAdvice }: PodWaitOptions,
    thingToCheck: string,
): string {
    const defaultRetryAdvice =
        'Then run `pulumi up` again.\nOr set `waitFor: "registered"`, which no longer requires a new Node to be Ready, or its system pods and network to work.';
    return progress.baseline === undefined
        ? `Check ${thingToCheck}. ${retryAdvice ?? defaultRetryAdvice}`
        : `Check ${thingToCheck}.`;
}
