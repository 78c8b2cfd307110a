/** The events that a kubelet reports about a pod. As in Kubernetes, a repeated event updates one object. */
import type { SimCluster } from "../k0s/cluster";
import { type KubeObject, RESOURCES } from "../model/store";

export interface PodEvent {
    readonly reason: string;
    readonly message: string;
    /** The container that the event concerns. */
    readonly container?: string;
}

export function reportEvent(cluster: SimCluster, pod: KubeObject, { reason, message, container }: PodEvent): void {
    const { name: podName, namespace = "default", uid = "" } = pod.metadata;
    const name = [podName, uid, reason, container].filter(Boolean).join(".").toLowerCase();
    const lastTimestamp = cluster.now();
    if (cluster.store.get(RESOURCES.events, name, namespace) !== undefined) {
        const repeat = (event: KubeObject): unknown =>
            Object.assign(event, { count: Number(event["count"]) + 1, message, lastTimestamp });
        cluster.store.update(RESOURCES.events, name, repeat, namespace);
        return;
    }
    const fieldPath = container === undefined ? {} : { fieldPath: `spec.containers{${container}}` };
    const involvedObject = { kind: "Pod", namespace, name: podName, uid, ...fieldPath };
    const metadata = { name, namespace };
    cluster.store.create(RESOURCES.events, { metadata, involvedObject, reason, message, count: 1, lastTimestamp });
}
