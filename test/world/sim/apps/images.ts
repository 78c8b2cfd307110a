/** The kubelets' image pulls. A kubelet pulls one image at a time, and does not cancel the pull of a deleted pod. */
import type { SimCluster } from "../k0s/cluster";
import type { SimHost } from "../model/host";
import { type KubeObject, RESOURCES } from "../model/store";
import { reportEvent } from "./pod-events";
import type { WaitingState } from "./pod-status";

export interface ContainerSpec {
    readonly name: string;
    readonly image: string;
    readonly imagePullPolicy?: string;
    readonly env?: readonly { valueFrom?: { configMapKeyRef?: { name: string; optional?: boolean } } }[];
}

export const CREATING: WaitingState = { reason: "ContainerCreating" };

export class Images {
    /** The name of the pull secret that each private image requires. */
    readonly secrets = new Map<string, string>();
    private readonly cached = new WeakMap<SimHost, Set<string>>();
    private readonly queues = new WeakMap<SimHost, { readonly images: readonly string[]; readonly endsAt: number }>();
    /** When each pull ends, by the pod's UID and the container's name. */
    private readonly pulls = new Map<string, number>();

    constructor(private readonly cluster: SimCluster) {}

    /** Puts the image on the host, and lists it in the Node's status under the name that containerd gives it. */
    add(host: SimHost, image: string): void {
        const images = (this.cached.get(host) ?? new Set()).add(image);
        this.cached.set(host, images);
        const listed = [...images].map((name) => ({ names: [`docker.io/library/${name}:latest`] }));
        this.cluster.store.patchStatus(RESOURCES.nodes, host.kubeletName ?? "", { images: listed });
    }

    /** Undefined once the container has its image. A pull that takes no time is of an image too small to be listed. */
    ensure(pod: KubeObject, container: ContainerSpec, host: SimHost): WaitingState | undefined {
        const { name, image, imagePullPolicy } = container;
        const isMissing = host.missingImages.has(image);
        const isCached = !isMissing && this.cached.get(host)?.has(image) === true;
        if (isCached && imagePullPolicy !== "Always") return undefined;
        if (isMissing && imagePullPolicy === "Never")
            return { reason: "ErrImageNeverPull", message: `Container image "${image}" is not present` };
        if (isMissing || !this.hasSecret(pod, image))
            return { reason: "ImagePullBackOff", message: `Back-off pulling image "${image}"` };
        if (isCached || host.pullSeconds === 0) return undefined;

        const { cluster } = this;
        const { clock } = cluster.world;
        const key = `${pod.metadata.uid ?? ""}/${name}`;
        if (!this.pulls.has(key)) {
            // A request waits for all earlier ones, and takes no time if one of them has fetched its image.
            const { images, endsAt: busyUntil } = this.queues.get(host) ?? { images: [], endsAt: 0 };
            const isQueued = busyUntil > clock.now && images.includes(image);
            const endsAt = Math.max(clock.now, busyUntil) + (isQueued ? 0 : host.pullSeconds);
            this.pulls.set(key, endsAt);
            this.queues.set(host, { images: [...images, image], endsAt });
            reportEvent(cluster, pod, { reason: "Pulling", message: `Pulling image "${image}"`, container: name });
            cluster.apps.reconcileAfter(endsAt - clock.now);
        }
        if (clock.now < (this.pulls.get(key) ?? 0)) return CREATING;
        reportEvent(cluster, pod, { reason: "Pulled", message: `Pulled image "${image}"`, container: name });
        this.add(host, image);
        return undefined;
    }

    private hasSecret({ spec }: KubeObject, image: string): boolean {
        const required = this.secrets.get(image);
        const given = (spec?.["imagePullSecrets"] ?? []) as readonly { name: string }[];
        return required === undefined || given.some(({ name }) => name === required);
    }
}

export function containersOf({ spec }: KubeObject): readonly ContainerSpec[] {
    return (spec?.["containers"] ?? []) as readonly ContainerSpec[];
}
