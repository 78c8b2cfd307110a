/** Simulates the DaemonSets that k0s deploys, and their pods. */
import type { SimHost } from "../model/host";
import { type NewObject, type ObjectMeta, RESOURCES } from "../model/store";
import type { SimCluster } from "./cluster";

const NAMESPACE = "kube-system";
/** konnectivity.ts manages this DaemonSet's pods and status. */
export const KONNECTIVITY_AGENT = "konnectivity-agent";
/** The delay after which the kubelet retries a pod that failed to start. */
export const POD_RETRY_SECONDS = 12;

/** Adds a DaemonSet; a simulated cluster has none by default. Each kubelet starts the DaemonSet's pod when it registers. */
export function addDaemonSet({ store }: SimCluster, name: string, namespace = NAMESPACE): void {
    const labels = namespace === NAMESPACE ? { "k0s.k0sproject.io/stack": name.replace("-", "") } : {};
    const spec = { template: { spec: { tolerations: [{ operator: "Exists" }] } } };
    store.create(RESOURCES.daemonSets, { metadata: { name, namespace, labels }, spec });
}

/** Creates the Node's pod of each DaemonSet, or updates its status. */
export function syncSystemPods({ store, apps }: SimCluster, host: SimHost, nodeName: string): void {
    for (const { metadata } of store.list(RESOURCES.daemonSets)) {
        // The simulated workload controllers in ../apps manage the pods of applications.
        if (apps.all.some(({ options }) => options.name === metadata.name)) continue;
        if (metadata.name === KONNECTIVITY_AGENT) continue;
        const pod = systemPod(metadata, nodeName, host);
        store.delete(RESOURCES.pods, pod.metadata.name, metadata.namespace);
        store.create(RESOURCES.pods, pod);
    }
}

function systemPod({ name: component, namespace = NAMESPACE }: ObjectMeta, nodeName: string, host: SimHost): NewObject {
    const owner = { apiVersion: "apps/v1", kind: "DaemonSet", name: component, uid: component, controller: true };
    const lacksImage = host.missingImages.has(component);
    const waiting = { reason: "ErrImageNeverPull", message: missingImageMessage(component) };
    const state = lacksImage ? { waiting } : { running: {} };
    return {
        metadata: { name: `${component}-${nodeName}`, namespace, ownerReferences: [owner] },
        spec: { nodeName, containers: [{ name: component }] },
        status: {
            phase: lacksImage ? "Pending" : "Running",
            conditions: [{ type: "Ready", status: lacksImage ? "False" : "True" }],
            containerStatuses: [{ name: component, ready: !lacksImage, state }],
        },
    };
}

function missingImageMessage(component: string): string {
    return `Container image "quay.io/k0sproject/${component}:v1" is not present with pull policy of Never`;
}

/** Returns the line that k0s logs each time its kubelet cannot start a pod because the image is missing. */
export function missingImageLine(component: string, nodeName: string, time: string): string {
    const message = JSON.stringify(missingImageMessage(component));
    const error = `failed to "StartContainer" for "${component}" with ErrImageNeverPull: ${message}`;
    return podSyncErrorLine(`${component}-${nodeName}`, error, time);
}

/** Formats the kubelet's "Error syncing pod" message as k0s logs it. */
export function podSyncErrorLine(pod: string, error: string, time: string): string {
    const kubeletLine = `E0101 00:00:00.000000     412 pod_workers.go:1324] "Error syncing pod, skipping" err=${JSON.stringify(error)} pod="${NAMESPACE}/${pod}"`;
    return `time="${time}" level=info msg=${JSON.stringify(kubeletLine)} component=kubelet stream=stderr`;
}
