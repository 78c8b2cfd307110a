import type { Deadline } from "../../basics/deadline";
import { expectedHealth } from "../../decide/state/health";
import { minimumChecks } from "../../decide/state/system-pods";
import { shareAddress } from "../../model/addresses";
import type { ClusterFacts } from "../../model/cluster";
import type { NodeHealth } from "../../model/health";
import type { DaemonSet } from "../../model/system-pods";
import type { HostOperation, Machine } from "../operation";

/** A host with a kubelet, and its cluster: the subject of an operation, or a worker during a restore. */
export interface NodeHost
    extends Machine, Pick<HostOperation, "cluster" | "nodeName" | "isRepair" | "hostOf" | "accepted"> {
    readonly clusterFacts: Pick<ClusterFacts, "nodes">;
}

export interface PodWait {
    readonly stage: string;
    readonly deadline: Deadline;
    /** What to do once the cause is fixed, if that is not `pulumi up`. */
    readonly retry?: string;
    /** Checks that may no longer be pending, because the node is back in service. */
    readonly required?: NodeHealth;
    /** The program has changed the Node's labels or taints, so a DaemonSet may leave it. */
    readonly mayDeselect?: boolean;
}

/**
 * The replacement of a dead node does not wait: it is urgent, and its pods may depend on a node that is down. A rebuild in an
 * otherwise healthy cluster does wait.
 */
export function waitsForPods({ inputs, isRepair, progress, clusterFacts, nodeName }: NodeHost): boolean {
    const isOnlyFault =
        progress.origin === "rebuilt" && clusterFacts.nodes.every(({ name, ready }) => ready || name === nodeName);
    return inputs.waitFor !== "registered" && (isRepair !== true || isOnlyFault);
}

export function isAccepted({
    accepted = [],
    nodeName,
    inputs,
}: Pick<NodeHost, "accepted" | "nodeName" | "inputs">): boolean {
    return shareAddress(accepted, [nodeName, inputs.host]);
}

/** The checks that the node must pass. */
export function expectedOf(host: NodeHost, daemonSets: readonly DaemonSet[] = []): NodeHealth {
    if (isAccepted(host)) return {};
    return expectedHealth(waitsForPods(host) ? minimumChecks(daemonSets) : [], host.progress.baseline);
}

/** A turn adds its own next step to the error. */
export function podAdvice({ progress }: NodeHost, { retry }: PodWait, check: string): string {
    const next = 'Then run `pulumi up` again, or set `waitFor: "registered"` to continue without this check.';
    return progress.baseline === undefined ? `Check ${check}. ${retry ?? next}` : `Check ${check}.`;
}
