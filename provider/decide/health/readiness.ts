import type { NodeObject } from "../../model/cluster";

/** A Go duration, as in "pleg was last seen active 3m5.2s ago". */
const ELAPSED_TIME_PATTERN = /\b(\d+h)?(\d+m)?[\d.]+s ago\b/g;

/**
 * Includes the kubelet's reason, without elapsed times: the text is stored as drift and must not vary between
 * refreshes.
 */
export function describeNotReady({ name, notReadyReason }: Pick<NodeObject, "name" | "notReadyReason">): string {
    const reason = notReadyReason?.replace(ELAPSED_TIME_PATTERN, "too long ago");
    return `Node ${name} is NotReady${reason === undefined ? "" : ` (${reason})`}`;
}

/** The kubelet is running and reports that the Node has no pod network (CNI). */
export function awaitsNetwork({ notReadyReason }: Pick<NodeObject, "notReadyReason">): boolean {
    return notReadyReason?.includes("runtime network not ready") === true;
}

/** The kubelet can start and stop pods, at least those on the host network. */
export function hasWorkingKubelet(node: Pick<NodeObject, "ready" | "notReadyReason">): boolean {
    return node.ready || awaitsNetwork(node);
}
