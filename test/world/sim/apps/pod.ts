/** An application's pod, as managed by the kubelet, the node lifecycle controller and the pod garbage collector. */
import { isDeepStrictEqual } from "node:util";
import type { SimCluster } from "../k0s/cluster";
import { isReady } from "../k0s/kubelet";
import type { SimHost } from "../model/host";
import { type KubeObject, type Resource, RESOURCES } from "../model/store";
import { TIMING } from "../timing";
import { graceOf, markTerminating } from "./deletion";
import {
    type AppOptions,
    isActive,
    nodeOf,
    type PodTimes,
    scheduledStatus,
    succeededStatus,
    type WaitingState,
} from "./manifests";

const CNI_PODS = ["kube-router", "calico-node"];

export class AppPod {
    /** The Node that a DaemonSet has created this pod for. */
    daemonSetNode: string | undefined;
    /** A standby pod runs, but is not Ready until it becomes the leader. */
    isStandby = false;
    private times: PodTimes = {};
    private container: { readonly host: SimHost; readonly boots: number; readonly readyAt: number } | undefined;
    /** The simulated time since which each condition of `hasLasted` has held. */
    private readonly conditionStarts = new Map<string, number>();

    /** `Applications` keeps `object` up to date. */
    constructor(
        private readonly cluster: SimCluster,
        public object: KubeObject,
        readonly claimName: string,
    ) {}

    /** Readiness as the API reports it, which lags behind `isServing`. */
    get isHealthy(): boolean {
        return isActive(this.object) && isReady(this.object.status);
    }

    get isServing(): boolean {
        return isActive(this.object) && this.hasStarted;
    }

    get hasFinished(): boolean {
        return this.object.status?.["phase"] === "Succeeded";
    }

    /** True if `sync` has nothing to do until the pod, its Node or its host changes. */
    get isSettled(): boolean {
        const kubelet = this.cluster.kubelets.get(nodeOf(this.object) ?? "");
        return (
            this.isServing &&
            this.isHealthy &&
            this.conditionStarts.size === 0 &&
            kubelet?.host === this.container?.host
        );
    }

    /** A container outlives a restart of k0s, but not a reboot or a `k0s reset`, which clears `host.kubeletName`. */
    get isRunning(): boolean {
        const { host, boots } = this.container ?? {};
        return (
            !this.hasFinished && host?.powered === true && host.bootCount === boots && host.kubeletName !== undefined
        );
    }

    private get hasStarted(): boolean {
        return (
            this.isRunning && !this.isStandby && this.cluster.world.clock.now >= (this.container?.readyAt ?? Infinity)
        );
    }

    sync({ name, kind, shutdownSeconds, runSeconds = Infinity }: AppOptions, startSeconds: number): void {
        const { store, kubelets, world, apps } = this.cluster;
        const nodeName = nodeOf(this.object);
        if (nodeName === undefined) return isActive(this.object) ? undefined : this.delete();
        const [node, kubelet] = [store.get(RESOURCES.nodes, nodeName), kubelets.get(nodeName)];
        if (this.hasLasted("orphaned", node === undefined, TIMING.podGc)) return this.delete();
        if (node === undefined) return;
        if (this.hasFinished) return isActive(this.object) ? undefined : this.delete();
        if (this.hasLasted("unreachable", !isReady(node.status), TIMING.podToleration) && kind !== "DaemonSet")
            this.terminate();
        if (kubelet?.running !== true || !isReady(node.status))
            return isReady(node.status) ? undefined : this.report(false);
        const { deletionGracePeriodSeconds = Infinity } = this.object.metadata;
        const shutdown = Math.min(deletionGracePeriodSeconds, shutdownSeconds ?? graceOf(this.object));
        if (this.hasLasted("terminating", !isActive(this.object), shutdown)) return this.delete();
        if (this.isRunning && world.clock.now >= (this.container?.readyAt ?? Infinity) + runSeconds)
            return this.setStatus(succeededStatus());
        const { host } = kubelet;
        const waiting = this.isRunning ? undefined : startFailure(host, name);
        if (!this.isRunning && waiting === undefined) {
            this.container = { host, boots: host.bootCount, readyAt: world.clock.now + startSeconds };
            this.times = { ...this.times, startedAt: this.cluster.now() };
            apps.reconcileAfter(startSeconds);
        }
        this.report(this.hasStarted, waiting);
    }

    /** Promotes a standby pod to leader. The pod becomes Ready after `seconds`. */
    promote(seconds: number): void {
        this.isStandby = false;
        if (this.container) this.container = { ...this.container, readyAt: this.cluster.world.clock.now + seconds };
        this.cluster.apps.reconcileAfter(seconds);
    }

    bind(nodeName: string): void {
        this.update((pod) =>
            Object.assign(pod, {
                spec: { ...pod.spec, nodeName },
                status: scheduledStatus(false, { reason: "ContainerCreating" }),
            }),
        );
    }

    terminate(): void {
        if (isActive(this.object)) markTerminating(this.cluster, this.object);
    }

    setStatus(status: Record<string, unknown>): void {
        setStatus(this.cluster, RESOURCES.pods, this.object, status);
    }

    private report(ready: boolean, waiting?: WaitingState): void {
        if (this.times.startTime === undefined || ready !== isReady(this.object.status)) {
            const now = this.cluster.now();
            this.times = { startTime: now, ...this.times, lastTransitionTime: now };
        }
        this.setStatus(scheduledStatus(ready, waiting, this.times));
    }

    private update(change: (pod: KubeObject) => void): void {
        this.cluster.store.update(RESOURCES.pods, this.object.metadata.name, change, this.object.metadata.namespace);
    }

    private delete(): void {
        this.cluster.store.delete(RESOURCES.pods, this.object.metadata.name, this.object.metadata.namespace);
    }

    /** Returns true if the condition has held in every sync for at least `seconds`. */
    private hasLasted(condition: string, holds: boolean, seconds: number): boolean {
        const { now } = this.cluster.world.clock;
        if (!holds) this.conditionStarts.delete(condition);
        else if (!this.conditionStarts.has(condition)) this.conditionStarts.set(condition, now);
        return now >= (this.conditionStarts.get(condition) ?? Infinity) + seconds;
    }
}

function startFailure({ cniError, missingImages }: SimHost, image: string): WaitingState | undefined {
    if (cniError !== undefined || CNI_PODS.some((name) => missingImages.has(name)))
        return { reason: "ContainerCreating" };
    return missingImages.has(image)
        ? { reason: "ImagePullBackOff", message: `Back-off pulling image "${image}"` }
        : undefined;
}

export function setStatus(
    { store }: SimCluster,
    resource: Resource,
    object: KubeObject,
    status: Record<string, unknown>,
): void {
    if (!isDeepStrictEqual(object.status, status)) store.replace(resource, object, { ...object, status });
}
