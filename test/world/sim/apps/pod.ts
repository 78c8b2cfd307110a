/** An application's pod, as managed by the kubelet, the node lifecycle controller and the pod garbage collector. */
import { isDeepStrictEqual } from "node:util";
import type { SimCluster } from "../k0s/cluster";
import { isReady } from "../k0s/kubelet";
import type { SimHost } from "../model/host";
import { type KubeObject, type Resource, RESOURCES } from "../model/store";
import { TIMING } from "../timing";
import { completeDeletion, gracePeriodOf, hasExited, markTerminating } from "./deletion";
import { CREATING } from "./images";
import { type AppOptions, isActive, nodeOf } from "./manifests";
import { reportEvent } from "./pod-events";
import {
    type ContainerState,
    crashLoopStatus,
    type PodTimes,
    scheduledStatus,
    SUCCEEDED_STATUS,
    type WaitingState,
} from "./pod-status";

type Status = Record<string, unknown>;

const CNI_PODS = ["kube-router", "calico-node"];
const MOUNT_RETRY_SECONDS = 30;

export class AppPod {
    /** The Node that a DaemonSet has created this pod for. */
    daemonSetNode: string | undefined;
    /** A standby pod runs, but is not Ready until it becomes the leader. */
    isStandby = false;
    private times: PodTimes = {};
    private nextMountAt = 0;
    private container: { readonly host: SimHost; readonly bootCount: number; readyAt: number } | undefined;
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
        return isActive(this.object) && this.isContainerReady;
    }

    get hasFinished(): boolean {
        return this.object.status?.["phase"] === "Succeeded";
    }

    /** True if `sync` has nothing to do until the pod, its Node or its host changes. */
    get isSettled(): boolean {
        const kubelet = this.cluster.kubelets.get(nodeOf(this.object) ?? "");
        const isOnSameHost = kubelet?.host === this.container?.host;
        return this.isServing && this.isHealthy && this.conditionStarts.size === 0 && isOnSameHost;
    }

    /** A container outlives a restart of k0s, but not a reboot or a `k0s reset`, which clears `host.kubeletName`. */
    get isRunning(): boolean {
        if (this.container === undefined || hasExited(this.object)) return false;
        const { host, bootCount } = this.container;
        return host.powered && host.bootCount === bootCount && host.kubeletName !== undefined;
    }

    private get isContainerReady(): boolean {
        const readyAt = this.container?.readyAt ?? Infinity;
        return this.isRunning && !this.isStandby && this.cluster.world.clock.now >= readyAt;
    }

    /** The container keeps running, but is not Ready before this simulated time. */
    delayReadiness(until: number): void {
        if (this.container !== undefined) this.container.readyAt = Math.max(this.container.readyAt, until);
    }

    /** Applies the next step of the pod's lifecycle. A new container becomes Ready after `startSeconds`. */
    sync(options: AppOptions, startSeconds: number): void {
        const { name, kind, shutdownSeconds, runSeconds = Infinity } = options;
        const { store, kubelets, world, apps } = this.cluster;
        const nodeName = nodeOf(this.object);
        if (nodeName === undefined) return this.deleteIfTerminating();
        const node = store.get(RESOURCES.nodes, nodeName);
        if (this.hasLasted("orphaned", node === undefined, TIMING.podGc)) return this.delete();
        if (node === undefined) return;
        if (hasExited(this.object)) return this.deleteIfTerminating();
        const isNodeReady = isReady(node.status);
        if (this.hasLasted("unreachable", !isNodeReady, TIMING.podToleration) && kind !== "DaemonSet") this.terminate();
        if (!isNodeReady) return this.reportStatus({ ready: false });

        // The remaining steps are the kubelet's.
        const kubelet = kubelets.get(nodeName);
        if (kubelet?.running !== true) return;
        const { deletionGracePeriodSeconds = Infinity } = this.object.metadata;
        const exitSeconds = Math.min(deletionGracePeriodSeconds, shutdownSeconds ?? gracePeriodOf(this.object));
        if (this.hasLasted("terminating", !isActive(this.object), exitSeconds)) return this.delete();
        const finishesAt = (this.container?.readyAt ?? Infinity) + runSeconds;
        if (this.isRunning && world.clock.now >= finishesAt) return this.setStatus(SUCCEEDED_STATUS);
        const { host } = kubelet;
        const waiting = this.isRunning ? undefined : this.findObstacle(host, options);
        if (!this.isRunning && waiting === undefined && host.crashingImages.has(name)) {
            this.times = { startTime: this.cluster.now(), ...this.times };
            this.setStatus(crashLoopStatus(this.times));
            return;
        }
        if (!this.isRunning && waiting === undefined) {
            this.container = { host, bootCount: host.bootCount, readyAt: world.clock.now + startSeconds };
            this.times = { ...this.times, startedAt: this.cluster.now() };
            apps.reconcileAfter(startSeconds);
        }
        this.reportStatus({ ready: this.isContainerReady, waiting });
    }

    /** Promotes a standby pod to leader. The pod becomes Ready after `seconds`. */
    promote(seconds: number): void {
        this.isStandby = false;
        if (this.container) this.container.readyAt = this.cluster.world.clock.now + seconds;
        this.cluster.apps.reconcileAfter(seconds);
    }

    runsOn(host: SimHost): boolean {
        return this.isRunning && this.container?.host === host;
    }

    killContainer(): void {
        this.container = undefined;
    }

    bind(nodeName: string): void {
        const { object } = this;
        const status = scheduledStatus({ ready: false, waiting: { reason: "ContainerCreating" } });
        this.cluster.store.replace(RESOURCES.pods, object, { ...object, spec: { ...object.spec, nodeName }, status });
    }

    terminate(): void {
        if (isActive(this.object)) markTerminating(this.cluster, this.object);
    }

    setStatus(status: Status): void {
        setStatus(this.cluster, RESOURCES.pods, this.object, status);
    }

    /** Why the host cannot start the container yet. The kubelet mounts the volumes, creates the sandbox, and then pulls. */
    private findObstacle(host: SimHost, { name, volume, imagePullPolicy }: AppOptions): WaitingState | undefined {
        const { cluster, object } = this;
        if (volume !== undefined && host.mountError !== undefined) {
            const message = `MountVolume.SetUp failed for volume "data" : ${host.mountError}`;
            if (cluster.world.clock.now < this.nextMountAt) return CREATING;
            this.nextMountAt = cluster.world.clock.now + MOUNT_RETRY_SECONDS;
            reportEvent(cluster, object, { reason: "FailedMount", message });
            return CREATING;
        }
        if (lacksPodNetwork(host)) return CREATING;
        return cluster.apps.images.ensure(
            object,
            { name: "main", image: name, ...(imagePullPolicy && { imagePullPolicy }) },
            host,
        );
    }

    private reportStatus(state: ContainerState): void {
        if (this.times.startTime === undefined || state.ready !== isReady(this.object.status)) {
            const now = this.cluster.now();
            this.times = { startTime: now, ...this.times, lastTransitionTime: now };
        }
        this.setStatus(scheduledStatus(state, this.times));
    }

    private deleteIfTerminating(): void {
        if (!isActive(this.object)) this.delete();
    }

    private delete(): void {
        completeDeletion(this.cluster, this.object);
    }

    /** Returns true if the condition has held in every sync for at least `seconds`. */
    private hasLasted(condition: string, holds: boolean, seconds: number): boolean {
        const { now } = this.cluster.world.clock;
        if (!holds) this.conditionStarts.delete(condition);
        else if (!this.conditionStarts.has(condition)) this.conditionStarts.set(condition, now);
        return now >= (this.conditionStarts.get(condition) ?? Infinity) + seconds;
    }
}

export function lacksPodNetwork({ cniError, missingImages }: SimHost): boolean {
    return cniError !== undefined || CNI_PODS.some((name) => missingImages.has(name));
}

/** Writes the status only if it has changed, because every write triggers another reconciliation. */
export function setStatus({ store }: SimCluster, resource: Resource, object: KubeObject, status: Status): void {
    if (!isDeepStrictEqual(object.status, status)) store.replace(resource, object, { ...object, status });
}
