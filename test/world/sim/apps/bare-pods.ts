/**
 * The kubelet's handling of pods that a client has created on a Node, other than the probe pod. It pulls each
 * container's image and then resolves its environment. It reports on the containers only after it has tried them all.
 */
import type { SimCluster } from "../k0s/cluster";
import { type KubeObject, RESOURCES } from "../model/store";
import { containersOf, type ContainerSpec, CREATING } from "./images";
import { nodeOf } from "./manifests";
import { lacksPodNetwork, setStatus } from "./pod";
import type { WaitingState } from "./pod-status";

const FIRST_BACK_OFF_SECONDS = 10;
const MAX_BACK_OFF_SECONDS = 300;

export class BarePods {
    /** The images whose code has run in such a pod. */
    readonly executed = new Set<string>();
    private pods: KubeObject[] = [];
    /** By the pod's UID, after a failed pull. */
    private readonly backOffs = new Map<string | undefined, { readonly until: number; readonly seconds: number }>();

    constructor(private readonly cluster: SimCluster) {}

    /** Ignores a pod that has an owner, a status or no Node. */
    add(pod: KubeObject): void {
        const { ownerReferences, labels = {} } = pod.metadata;
        const isBare = ownerReferences === undefined && !("app.kubernetes.io/component" in labels);
        if (isBare && pod.status === undefined && nodeOf(pod) !== undefined) this.pods.push(pod);
    }

    sync(): void {
        const { store } = this.cluster;
        this.pods = this.pods.flatMap(
            ({ metadata }) => store.get(RESOURCES.pods, metadata.name, metadata.namespace) ?? [],
        );
        for (const pod of this.pods) this.syncPod(pod);
    }

    private syncPod(pod: KubeObject): void {
        const { kubelets, apps, world } = this.cluster;
        const kubelet = kubelets.get(nodeOf(pod) ?? "");
        const backOff = this.backOffs.get(pod.metadata.uid);
        if (kubelet?.running !== true || world.clock.now < (backOff?.until ?? 0)) return;
        const containers = containersOf(pod);
        const states: (WaitingState | undefined)[] = [];
        for (const container of containers) {
            const isHeld = states.includes(CREATING) || lacksPodNetwork(kubelet.host);
            states.push(
                isHeld ? CREATING : (apps.images.ensure(pod, container, kubelet.host) ?? this.start(pod, container)),
            );
        }
        if (states.some((state) => state?.reason === "ImagePullBackOff")) {
            const seconds = Math.min(backOff ? 2 * backOff.seconds : FIRST_BACK_OFF_SECONDS, MAX_BACK_OFF_SECONDS);
            this.backOffs.set(pod.metadata.uid, { until: world.clock.now + seconds, seconds });
        }
        const containerStatuses = containers.map(({ name }, index) => {
            const waiting = states.includes(CREATING) ? CREATING : states[index];
            return { name, ready: false, restartCount: 0, state: waiting ? { waiting } : { running: {} } };
        });
        const phase = states.some((state) => state !== undefined) ? "Pending" : "Running";
        setStatus(this.cluster, RESOURCES.pods, pod, { phase, containerStatuses });
    }

    private start({ metadata }: KubeObject, { image, env = [] }: ContainerSpec): WaitingState | undefined {
        const missing = env
            .flatMap(({ valueFrom }) => valueFrom?.configMapKeyRef ?? [])
            .find(
                ({ name, optional }) =>
                    !optional && !this.cluster.store.get(RESOURCES.configMaps, name, metadata.namespace),
            );
        if (missing) return { reason: "CreateContainerConfigError", message: `configmap "${missing.name}" not found` };
        this.executed.add(image);
        return undefined;
    }
}
