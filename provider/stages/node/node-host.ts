import type { Deadline } from "../../basics/deadline";
import { expectedHealth } from "../../decide/state/health";
import { minimumChecks } from "../../decide/state/system-pods";
import { shareAddress } from "../../model/addresses";
import type { ClusterFacts } from "../../model/cluster";
import type { NodeHealth } from "../../model/health";
import type { DaemonSet } from "../../model/system-pods";
import type { HostOperation, Machine } from "../operation";

/**
 * What the health checks need to know about a node with a kubelet. Narrower than `HostOperation`, so that a restore can
 * use it too.
 */
export interface NodeHost
    extends Machine, Pick<HostOperation, "cluster" | "nodeName" | "isRepair" | "hostOf" | "accepted"> {
    readonly clusterFacts: Pick<ClusterFacts, "nodes">;
}

export interface PodWait {
    readonly stage: string;
    readonly deadline: Deadline;
    /** The last sentence of an error's advice: how to retry. Default: run `pulumi up` again. */
    readonly retry?: string;
    /**
     * Health checks that must pass outright. Before the uncordon, they were allowed to be pending (unable to run yet).
     */
    readonly required?: NodeHealth;
    /**
     * The Pulumi program has changed the Node's labels or taints, so a DaemonSet may legitimately remove its pod from
     * the Node.
     */
    readonly mayDeselect?: boolean;
}

/**
 * Whether the node's system pods must work before the operation succeeds. The replacement of a dead node does not wait:
 * it is urgent, and its pods may depend on a node that is down. A rebuild (the rejoin of a wiped or replaced machine)
 * does wait if all other Nodes are Ready.
 */
export function waitsForPods({ inputs, isRepair, progress, clusterFacts, nodeName }: NodeHost): boolean {
    const isOnlyFault =
        progress.origin === "rebuilt" && clusterFacts.nodes.every(({ name, ready }) => ready || name === nodeName);
    return inputs.waitFor !== "registered" && (isRepair !== true || isOnlyFault);
}

/** True if the user has waived the node's health checks by listing it in `PULUMI_MKE_ACCEPT_DEGRADED`. */
export function isAccepted({
    accepted = [],
    nodeName,
    inputs,
}: Pick<NodeHost, "accepted" | "nodeName" | "inputs">): boolean {
    return shareAddress(accepted, [nodeName, inputs.host]);
}

/**
 * The health checks that the node must pass: a fixed minimum, and its baseline (those that passed before the change).
 */
export function expectedOf(host: NodeHost, daemonSets: readonly DaemonSet[] = []): NodeHealth {
    if (isAccepted(host)) return {};
    return expectedHealth(waitsForPods(host) ? minimumChecks(daemonSets) : [], host.progress.baseline);
}

/**
 * The advice for a failed health check. Omits how to retry during an update of a running node (which has a baseline),
 * because the update appends its own instructions.
 */
export function podAdvice({ progress }: NodeHost, { retry }: PodWait, check: string): string {
    const next = 'Then run `pulumi up` again, or set `waitFor: "registered"` to continue without this check.';
    return progress.baseline === undefined ? `Check ${check}. ${retry ?? next}` : `Check ${check}.`;
}
