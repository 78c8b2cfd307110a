/** Graceful deletion of pods and claims, as kube-apiserver performs it. */
import type { SimCluster } from "../k0s/cluster";
import { type KubeObject, RESOURCES } from "../model/store";
import { TIMING } from "../timing";
import { isActive, nodeOf } from "./manifests";
import { KILLED_STATUS } from "./pod-status";

export const PVC_PROTECTION = "kubernetes.io/pvc-protection";

/** A claim with a finalizer stays until `Claims.sync` removes it. */
export function deleteClaim(cluster: SimCluster, claim: KubeObject): void {
    const { name, namespace, finalizers = [] } = claim.metadata;
    if (finalizers.length === 0) return cluster.store.delete(RESOURCES.claims, name, namespace);
    const deletion = { deletionTimestamp: cluster.now(), deletionGracePeriodSeconds: 0 };
    if (isActive(claim))
        cluster.store.update(RESOURCES.claims, name, ({ metadata }) => Object.assign(metadata, deletion), namespace);
}

/** A volume stays while it has a finalizer. Unless it is retained, its provisioner may delete the data at once. */
export function deleteVolume(cluster: SimCluster, { metadata: { name, finalizers = [] }, spec }: KubeObject): void {
    const { store, world } = cluster;
    if (spec?.["persistentVolumeReclaimPolicy"] !== "Retain")
        world.events.add("problem", `volume ${name} was deleted without the policy Retain`, {});
    if (finalizers.length === 0) return store.delete(RESOURCES.volumes, name);
    store.update(RESOURCES.volumes, name, ({ metadata }) =>
        Object.assign(metadata, { deletionTimestamp: cluster.now() }),
    );
}

/** Deletes a pod. An unscheduled or finished pod gets no grace period. Any other pod terminates only while its kubelet runs. */
export function deletePod(cluster: SimCluster, pod: KubeObject, requestedGrace?: number): void {
    const { store, kubelets, world, apps } = cluster;
    const { name, namespace, uid, finalizers = [], deletionGracePeriodSeconds = Infinity } = pod.metadata;
    const hasNoContainer = nodeOf(pod) === undefined || hasExited(pod);
    const grace = hasNoContainer ? 0 : (requestedGrace ?? gracePeriodOf(pod));
    if (grace === 0 && finalizers.length === 0) return store.delete(RESOURCES.pods, name, namespace);
    if (grace < deletionGracePeriodSeconds) markTerminating(cluster, pod, grace);
    const finishDeletion = (): void => {
        const current = store.get(RESOURCES.pods, name, namespace);
        if (current === undefined || current.metadata.uid !== uid) return;
        if (kubelets.get(nodeOf(pod) ?? "")?.running !== true) world.clock.after(TIMING.resync, finishDeletion);
        else completeDeletion(cluster, current);
    };
    const shutdownSeconds = apps.find(pod)?.app.options.shutdownSeconds ?? gracePeriodOf(pod);
    world.clock.after(Math.min(grace, shutdownSeconds), finishDeletion);
}

/** Reports a terminal phase and deletes the pod without a grace period, as the kubelet does. Finalizers keep the object. */
export function completeDeletion(cluster: SimCluster, pod: KubeObject): void {
    const { name, namespace, finalizers = [], deletionGracePeriodSeconds } = pod.metadata;
    if (finalizers.length === 0) return cluster.store.delete(RESOURCES.pods, name, namespace);
    if (!hasExited(pod))
        cluster.store.update(RESOURCES.pods, name, (current) => (current.status = KILLED_STATUS), namespace);
    if (deletionGracePeriodSeconds !== 0) markTerminating(cluster, pod, 0);
}

export function hasExited({ status }: KubeObject): boolean {
    return ["Succeeded", "Failed"].includes(String(status?.["phase"]));
}

/** `deletionTimestamp` is the end of the grace period, which a later deletion can only shorten. */
export function markTerminating(cluster: SimCluster, pod: KubeObject, grace = gracePeriodOf(pod)): void {
    const { name, namespace, deletionTimestamp = cluster.now(), deletionGracePeriodSeconds = 0 } = pod.metadata;
    const requestedAt = Date.parse(deletionTimestamp) - deletionGracePeriodSeconds * 1000;
    const graceEnd = new Date(requestedAt + grace * 1000).toISOString().replace(/\.\d+Z$/, "Z");
    const deletion = { deletionTimestamp: graceEnd, deletionGracePeriodSeconds: grace };
    cluster.store.update(RESOURCES.pods, name, ({ metadata }) => Object.assign(metadata, deletion), namespace);
}

export function gracePeriodOf({ spec }: KubeObject): number {
    return Number(spec?.["terminationGracePeriodSeconds"] ?? 0);
}
