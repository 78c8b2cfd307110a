/** A simulated kubelet, which registers a Node and keeps the Node Ready while it runs. */
import { TimerGroup } from "../model/clock";
import type { SimHost } from "../model/host";
import { type KubeObject, RESOURCES } from "../model/store";
import type { SimWorld } from "../model/world";
import { TIMING } from "../timing";
import type { SimCluster } from "./cluster";
import type { ClusterSpec } from "./manifests";
import type { NodeConfig } from "./node-config";
import { conditionOf, newNode, nodeStatus, readyCondition } from "./objects";
import { nextPodCidr, startRouter } from "./pod-network";
import { syncSystemPods } from "./system-pods";

/** The namespace of the Leases of kubelets and k0s controllers. A kubelet's Lease has the name of its Node. */
export const NODE_LEASES = "kube-node-lease";

/** The delay between registration attempts while the API is unavailable. */
const RETRY_SECONDS = 1;

/** A kubelet registers only when it starts, so a deleted Node does not reappear until the next start. */
export class Kubelet {
    running = false;
    /** The settings that the leader had published when k0s started. */
    loadedSpec: ClusterSpec | undefined;
    /** The simulated times at which the kubelet last started and stopped. */
    private startedAt = 0;
    private stoppedAt = 0;
    private readonly world: SimWorld;
    private readonly timers: TimerGroup;
    private readonly nodeName: string;

    constructor(
        readonly host: SimHost,
        private readonly cluster: SimCluster,
        private readonly config: NodeConfig,
        private readonly role: "controller" | "worker",
    ) {
        this.world = host.world;
        this.timers = new TimerGroup(host.world.clock);
        this.nodeName = config.nodeName;
        this.loadedSpec = cluster.manifests?.spec;
    }

    /** The simulated time at which the kubelet last renewed its Lease. */
    get renewedAt(): number {
        const until = this.running ? this.world.clock.now : this.stoppedAt;
        return lastRenewal(this.startedAt, until, TIMING.kubeletLeaseRenewal);
    }

    /** Registers the Node, which becomes Ready after `secondsUntilReady`. */
    start(secondsUntilReady: number): void {
        if (this.host.containerd?.blocksStart === true)
            return this.host.units.daemon?.schedule(RETRY_SECONDS, () => this.start(secondsUntilReady));
        this.running = true;
        if (!this.cluster.etcd.isAvailable)
            return this.timers.after(RETRY_SECONDS, () => this.start(secondsUntilReady));
        // A renamed machine has a certificate for its old Node name, so the node authorizer rejects the registration.
        this.host.kubeletName ??= this.nodeName;
        if (this.host.kubeletName !== this.nodeName) return;
        const isNewNode = this.node === undefined;
        this.register();
        this.timers.after(secondsUntilReady, () => this.setReady(true));
        if (isNewNode && this.world.flapNewNodes) {
            this.timers.after(this.world.random.within(TIMING.flapDelay), () => this.flap());
        }
    }

    /** Registers the Node and makes it Ready instantly. Used for test setup. */
    startEstablished(): void {
        this.running = true;
        this.host.kubeletName = this.nodeName;
        this.register();
        this.setReady(true);
    }

    stop(): void {
        if (!this.running) return;
        this.running = false;
        this.stoppedAt = this.world.clock.now;
        this.timers.cancelAll();
        this.scheduleNotReady(this.world.random.within(TIMING.nodeNotReady));
    }

    private get node(): KubeObject | undefined {
        return this.cluster.store.get(RESOURCES.nodes, this.nodeName);
    }

    /** The node lifecycle controller marks the Node NotReady after the delay, or later if etcd accepts no writes. */
    private scheduleNotReady(delay: number): void {
        this.world.clock.after(delay, () => {
            // If two machines have the same name, the kubelet that registered last determines the status.
            if (this.cluster.kubelets.get(this.nodeName)?.running === true) return;
            if (this.cluster.etcd.isAvailable) this.setReady("unknown");
            else this.scheduleNotReady(TIMING.resync);
        });
    }

    /** Every new Node of a real cluster briefly becomes NotReady about a minute after it registers. */
    flap(): void {
        this.setReady("unknown");
        this.timers.after(this.world.random.within(TIMING.flapDuration), () => this.setReady(true));
    }

    private register(): void {
        const { cluster, host, config, nodeName, node: existingNode } = this;
        let ready: boolean | "unknown" = false;
        if (existingNode !== undefined) ready = isReady(existingNode.status) ? true : "unknown";
        else cluster.store.create(RESOURCES.nodes, newNode(host, config, this.role, nextPodCidr(cluster)));
        const status = { ...nodeStatus(host, config), conditions: [readyCondition(ready, cluster.now())] };
        cluster.store.update(RESOURCES.nodes, nodeName, (node) => (node.status = status));
        if (existingNode === undefined) this.world.events.add("node", `${nodeName} NotReady`);
        this.acquireLease();
        startRouter(cluster, host, nodeName);
        syncSystemPods(cluster, host, nodeName);
    }

    /** The Node owns its Lease, so the Lease is created and deleted with the Node. */
    private acquireLease(): void {
        const { store, kubelets } = this.cluster;
        this.startedAt = this.world.clock.now;
        kubelets.set(this.nodeName, this);
        if (store.get(RESOURCES.leases, this.nodeName, NODE_LEASES) !== undefined) return;
        const spec = { holderIdentity: this.nodeName, leaseDurationSeconds: TIMING.kubeletLeaseDuration };
        store.create(RESOURCES.leases, { metadata: { name: this.nodeName, namespace: NODE_LEASES }, spec });
    }

    private setReady(ready: true | "unknown"): void {
        const { cluster, node, nodeName } = this;
        if (node === undefined || isReady(node.status) === (ready === true)) return;
        cluster.store.patchStatus(RESOURCES.nodes, nodeName, { conditions: [readyCondition(ready, cluster.now())] });
        this.world.events.add("node", `${nodeName} ${ready === true ? "Ready" : "NotReady"}`);
    }
}

/** Returns the time of the last renewal up to `until` of a Lease that is renewed every `interval` seconds. */
export function lastRenewal(acquiredAt: number, until: number, interval: number): number {
    return acquiredAt + Math.floor((until - acquiredAt) / interval) * interval;
}

/** Returns true if the status of a Node, pod or other object has the condition `Ready=True`. */
export function isReady(status: KubeObject["status"]): boolean {
    return conditionOf(status, "Ready")?.["status"] === "True";
}
