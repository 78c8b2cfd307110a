/** A simulated kubelet, which registers a Node and keeps the Node Ready while it runs. */
import { TIMING } from "../timing";
import type { SimTimer } from "../model/clock";
import type { SimHost } from "../model/host";
import { RESOURCES } from "../model/store";
import type { SimCluster } from "./cluster";
import type { NodeConfig } from "./node-config";
import { newNode, nodeStatus, type NodeSettings, readyCondition } from "./objects";
import { nextPodCidr, startRouter } from "./pod-network";
import { syncSystemPods } from "./system-pods";

/** The namespace of the kubelets' Leases. Each Lease has the name of its Node. */
export const NODE_LEASES = "kube-node-lease";

/** The delay between registration attempts while the API is unavailable. */
const RETRY_SECONDS = 1;

/** A kubelet registers only when it starts, so a deleted Node does not reappear until the next start. */
export class Kubelet {
    private alive = false;
    /** The simulated times at which the kubelet last started and stopped. */
    private startedAt = 0;
    private stoppedAt = 0;
    private readonly timers = new Set<SimTimer>();
    private readonly traits: NodeSettings;

    constructor(
        readonly host: SimHost,
        private readonly cluster: SimCluster,
        config: NodeConfig,
        controller: boolean,
    ) {
        this.traits = {
            name: config.nodeName,
            address: config.nodeAddress,
            kubeletVersion: config.version.replace(/\+.*$/, ""),
            controlPlane: controller,
            taint: controller && !config.noTaints,
            labels: config.labels,
            taints: config.taints,
        };
    }

    get running(): boolean {
        return this.alive;
    }

    /** The simulated time at which the kubelet last renewed its Lease. */
    get renewedAt(): number {
        const until = this.alive ? this.host.world.clock.now : this.stoppedAt;
        return this.startedAt + Math.floor((until - this.startedAt) / TIMING.kubeletRenews) * TIMING.kubeletRenews;
    }

    /** Registers the Node, which becomes Ready after `readyAfter` seconds. */
    start(readyAfter: number): void {
        this.alive = true;
        if (!this.cluster.etcd.isAvailable) return this.schedule(RETRY_SECONDS, () => this.start(readyAfter));
        if (!this.mayRegister()) return;
        const isNewNode = this.register();
        this.schedule(readyAfter, () => this.setReady(true));
        if (isNewNode && this.host.world.flapNewNodes)
            this.schedule(this.randomDelay(TIMING.flapDelay), () => this.flap());
    }

    /** Registers the Node and makes it Ready instantly. Used for test setup. */
    startEstablished(): void {
        this.alive = true;
        this.host.kubeletName = this.traits.name;
        this.register();
        this.setReady(true);
    }

    stop(): void {
        if (!this.alive) return;
        this.alive = false;
        this.stoppedAt = this.host.world.clock.now;
        for (const timer of this.timers) timer.cancel();
        this.timers.clear();
        this.scheduleNotReady(this.randomDelay(TIMING.nodeNotReady));
    }

    /** The node lifecycle controller marks the Node NotReady after the delay, or later if etcd accepts no writes. */
    private scheduleNotReady(after: number): void {
        this.host.world.clock.after(after, () => {
            // If two machines have the same name, the kubelet that registered last determines the status.
            if (this.cluster.kubelets.get(this.traits.name)?.running === true) return;
            if (this.cluster.etcd.isAvailable) this.setReady("unknown");
            else this.scheduleNotReady(TIMING.resync);
        });
    }

    /** Every new Node of a real cluster briefly becomes NotReady about a minute after it registers. */
    private flap(): void {
        this.setReady("unknown");
        this.schedule(this.randomDelay(TIMING.flapDuration), () => this.setReady(true));
    }

    /** A renamed machine has a certificate for its old Node name, so the node authorizer rejects the registration. */
    private mayRegister(): boolean {
        this.host.kubeletName ??= this.traits.name;
        return this.host.kubeletName === this.traits.name;
    }

    /** Returns true if the Node was newly created. */
    private register(): boolean {
        const { store } = this.cluster;
        const { name } = this.traits;
        const before = store.get(RESOURCES.nodes, name);
        const wasReady = before !== undefined && isReady(before.status);
        if (before === undefined) {
            store.create(RESOURCES.nodes, newNode(this.host, this.traits, nextPodCidr(this.cluster)));
        }
        const ready = wasReady ? true : before === undefined ? false : ("unknown" as const);
        store.update(RESOURCES.nodes, name, (node) => {
            const conditions = [readyCondition(ready, this.cluster.now())];
            node.status = { ...nodeStatus(this.host, this.traits), conditions };
        });
        if (before === undefined) this.host.world.events.add("node", `${name} NotReady`);
        this.acquireLease();
        startRouter(this.cluster, this.host, name);
        syncSystemPods(this.cluster, this.host, name);
        return before === undefined;
    }

    /** The Node owns its Lease, so the Lease is created and deleted with the Node. */
    private acquireLease(): void {
        const { store, kubelets } = this.cluster;
        const { name } = this.traits;
        this.startedAt = this.host.world.clock.now;
        kubelets.set(name, this);
        if (store.get(RESOURCES.leases, name, NODE_LEASES) !== undefined) return;
        const spec = { holderIdentity: name, leaseDurationSeconds: TIMING.kubeletLease };
        store.create(RESOURCES.leases, { metadata: { name, namespace: NODE_LEASES }, spec });
    }

    private setReady(ready: boolean | "unknown"): void {
        const { name } = this.traits;
        const node = this.cluster.store.get(RESOURCES.nodes, name);
        if (node === undefined || isReady(node.status) === (ready === true)) return;
        this.cluster.store.update(RESOURCES.nodes, name, (changed) => {
            changed.status = { ...changed.status, conditions: [readyCondition(ready, this.cluster.now())] };
        });
        this.host.world.events.add("node", `${name} ${ready === true ? "Ready" : "NotReady"}`);
    }

    private schedule(seconds: number, action: () => void): void {
        const timer = this.host.world.clock.after(seconds, () => {
            this.timers.delete(timer);
            action();
        });
        this.timers.add(timer);
    }

    private randomDelay(range: readonly [number, number]): number {
        return this.host.world.random.within(range);
    }
}

export function isReady(status: Record<string, unknown> | undefined): boolean {
    const conditions = (status?.["conditions"] ?? []) as Record<string, string>[];
    return conditions.find(({ type }) => type === "Ready")?.["status"] === "True";
}
