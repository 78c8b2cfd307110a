/** Whether a Node that has just joined is still being set up by the cluster's controllers. */
import type { NodeObject } from "../../model/cluster";
import type { SystemPod } from "../../model/checks/system-pods";

/** How long a Node may get labels after its registration, or after a DaemonSet's pod has become Ready on it. */
export const LABEL_DELAY_MS = { afterRegistration: 120_000, afterPodStart: 30_000 };

/** The label keys of `oldNode` that `newNode` lacks. `neededKeys` limits the result. */
export function missingLabelKeys(oldNode: NodeObject, newNode: NodeObject, neededKeys?: readonly string[]): string[] {
    return Object.keys(oldNode.labels).filter((key) => !(key in newNode.labels) && neededKeys?.includes(key) !== false);
}

/** True if the Node is very young, or if a DaemonSet's pod, which may label it, is starting or has just started. */
export function isStillStarting({ createdAt = 0 }: NodeObject, pods: readonly SystemPod[], now: number): boolean {
    const isStarting = ({ component, ready, fault, readySince = 0 }: SystemPod): boolean =>
        component !== undefined && (ready ? now - readySince < LABEL_DELAY_MS.afterPodStart : fault === undefined);
    return now - createdAt < LABEL_DELAY_MS.afterRegistration || pods.some(isStarting);
}

/** True if a cloud controller may yet give the Node its providerID. */
export function isAwaitingCloudProvider({ providerId, taints, createdAt = 0 }: NodeObject, now: number): boolean {
    const isUninitialized = taints.some(({ key }) => key === "node.cloudprovider.kubernetes.io/uninitialized");
    return providerId === undefined && (isUninitialized || now - createdAt < LABEL_DELAY_MS.afterRegistration);
}
