/**
 * Autoscaled Nodes are NotReady while they start and terminate, which does not make the cluster unhealthy
 * (safety.md 22).
 */
import type { NodeObject } from "../../model/cluster";
import { OWNER_ANNOTATION } from "../host/names";

/** A Node that has not become Ready by this age has failed to start. */
const STARTUP_MS = 5 * 60_000;
/** The tolerated clock skew: the API server timestamps a Node's creation, but the kubelet its Ready condition. */
const CLOCK_SKEW_MS = 15_000;

const TERMINATION_TAINTS = [
    "ToBeDeletedByClusterAutoscaler",
    "karpenter.sh/disrupted",
    "aws-node-termination-handler/spot-itn",
    "aws-node-termination-handler/asg-lifecycle-termination",
    "node.cloudprovider.kubernetes.io/shutdown",
];

/**
 * True if a worker is managed by no stack, and is starting or being terminated. `now` is the API server's
 * time.
 */
export function isScalingInOrOut(node: NodeObject, now: number): boolean {
    return isUnmanaged(node) && (isStarting(node, now) || isTerminating(node));
}

export function isUnmanaged({ annotations }: NodeObject): boolean {
    return !(OWNER_ANNOTATION in annotations);
}

/** True if the Node is new, its kubelet posts status, and its Ready condition has not changed since it registered. */
function isStarting({ createdAt, readySince, notReadyReason }: NodeObject, now: number): boolean {
    if (createdAt === undefined || notReadyReason === undefined) return false;
    return now - createdAt < STARTUP_MS && readySince - createdAt < CLOCK_SKEW_MS;
}

function isTerminating({ deleting, taints }: NodeObject): boolean {
    return deleting === true || taints.some(({ key }) => TERMINATION_TAINTS.includes(key));
}
