import type { Deadline } from "../../basics/deadline";
import { expectedHealth } from "../../decide/state/health";
import { minimumChecks } from "../../decide/state/system-pods";
import { haveCommonAddress } from "../../model/addresses";
import type { ClusterFacts } from "../../model/cluster";
import type { NodeHealth } from "../../model/health";
import type { DaemonSet } from "../../model/system-pods";
import type { HostOperation, HostContext } from "../operation";

/**
 * What the health checks need to know about a node with a kubelet. Narrower than `HostOperation`, so that a restore can
 * use it too.
 */
export interface NodeHost
    extends HostContext, Pick<HostOperation, "cluster" | "nodeName" | "isRepair" | "hostOf" | "acceptedDegradedNodes"> {
    readonly clusterFacts: Pick<ClusterFacts, "nodes">;
}

export interface PodWaitOptions {
    readonly stage: string;
    readonly deadline: Deadline;
    /** The last sentence of an error's advice: how to retry. Default: run `pulumi up` again. */
    readonly retryAdvice?: string;
    /** Health checks that were allowed to be pending (unable to run yet) before the uncordon, and must now pass. */
    readonly required?: NodeHealth;
    /**
     * The Pulumi program has changed the Node's labels or taints, so a DaemonSet may legitimately remove its pod from
     * the Node.
     */
    readonly mayLoseDaemonSetPods?: boolean;
}

/**
 * Whether the node's system pods must work before the operation succeeds. The replacement of a dead node does not wait:
 * it is urgent, and its pods may depend on a node that is down. A rebuild (the rejoin of a wiped or replaced machine)
 * does wait if all other Nodes are Ready.
 */
export function shouldWaitForPods({ inputs, isRepair, progress, clusterFacts, nodeName }: NodeHost): boolean {
    const isRebuildInHealthyCluster =
        progress.origin === "rebuilt" && clusterFacts.nodes.every(({ name, ready }) => ready || name === nodeName);
    return inputs.waitFor !== "registered" && (isRepair !== true || isRebuildInHealthyCluster);
}

/** True if the user has waived the node's health checks by listing it in `PULUMI_MKE_ACCEPT_DEGRADED`. */
export function isHealthWaived({
    acceptedDegradedNodes = [],
    nodeName,
    inputs,
}: Pick<NodeHost, "acceptedDegradedNodes" | "nodeName" | "inputs">): boolean {
    return haveCommonAddress(acceptedDegradedNodes, [nodeName, inputs.host]);
}

/**
 * The health checks that the node must pass: a fixed minimum, and its baseline (those that passed before the change).
 */
export function requiredHealthOf(host: NodeHost, daemonSets: readonly DaemonSet[] = []): NodeHealth {
    if (isHealthWaived(host)) return {};
    return expectedHealth(shouldWaitForPods(host) ? minimumChecks(daemonSets) : [], host.progress.baseline);
}

/**
 * The advice for a failed health check. Omits how to retry during an update of a running node (which has a baseline),
 * because the update appends its own instructions.
 */
export function healthCheckAdvice(
    { progress }: NodeHost,
    { retryAdvice }: PodWaitOptions,
    thingToCheck: string,
): string {
    const defaultRetryAdvice =
        'Then run `pulumi up` again, or set `waitFor: "registered"` to continue without this check.';
    return progress.baseline === undefined
        ? `Check ${thingToCheck}. ${retryAdvice ?? defaultRetryAdvice}`
        : `Check ${thingToCheck}.`;
}
