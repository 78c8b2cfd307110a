/** Builds standalone pods for drain tests. For pods with a workload controller, see `apps/`. */
import type { NewObject } from "./model/store";
import { BUDGET_ANNOTATION, WEBHOOK_ANNOTATION } from "./servers/api-objects";

export interface PodOptions {
    readonly name: string;
    /** Default: `default`. */
    readonly namespace?: string;
    /** If true, a disruption budget always forbids the pod's eviction. */
    readonly blocked?: boolean;
    /** The name of an admission webhook that intercepts the pod's eviction and does not respond. */
    readonly failingWebhook?: string;
    /** The kind of the pod's controller, or "" for a pod without one. Default: `ReplicaSet`. */
    readonly ownerKind?: string;
    /** If true, the pod is the mirror of a static pod. */
    readonly mirror?: boolean;
    readonly finalizers?: readonly string[];
    /** The simulated seconds that the pod needs to terminate. Default: 1. */
    readonly terminationSeconds?: number;
}

export function newPod(nodeName: string, options: PodOptions): NewObject {
    const { name, namespace = "default", ownerKind = "ReplicaSet", terminationSeconds = 1 } = options;
    const owner = { apiVersion: "apps/v1", kind: ownerKind, name: `${name}-owner`, uid: name, controller: true };
    const annotations: Record<string, string> = {};
    if (options.blocked === true) annotations[BUDGET_ANNOTATION] = "0";
    if (options.failingWebhook !== undefined) annotations[WEBHOOK_ANNOTATION] = options.failingWebhook;
    if (options.mirror === true) annotations["kubernetes.io/config.mirror"] = name;
    const metadata: NewObject["metadata"] = { name, namespace, annotations };
    if (ownerKind !== "") metadata.ownerReferences = [owner];
    if (options.finalizers !== undefined) metadata.finalizers = [...options.finalizers];
    return {
        metadata,
        spec: { nodeName, terminationGracePeriodSeconds: terminationSeconds, containers: [{ name: "main" }] },
        status: { phase: "Running" },
    };
}
