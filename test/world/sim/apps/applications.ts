/** The control loop that reconciles all simulated applications of a cluster. */
import type { SimCluster } from "../k0s/cluster";
import { type KubeObject, type ObjectMeta, type Resource, RESOURCES, type StoreChange } from "../model/store";
import { TIMING } from "../timing";
import { App } from "./app";
import { BarePods } from "./bare-pods";
import { Images } from "./images";
import { type AppOptions, type Labels, nodeOf } from "./manifests";
import { NodeMetadata } from "./node-metadata";
import type { AppPod } from "./pod";
import { TOPOLVM_FINALIZER, STORAGE_CLASS } from "./volume-kinds";
import type { SimHost } from "../model/host";

/** The control loop starts when the first application or label is added. */
export class Applications {
    readonly all: App[] = [];
    /**
     * The delay from a Node's registration until a CSI driver labels the Node. Nodes that predate the driver are
     * labelled immediately.
     */
    driverSeconds = 0;
    /** An admission webhook for the pods that clients create. It may change the pod, or throw a `StatusError`. */
    admitPod: ((pod: KubeObject, request: { readonly isDryRun: boolean }) => void) | undefined;
    readonly images: Images;
    readonly barePods: BarePods;
    private readonly nodeMetadata: NodeMetadata;
    /**
     * Idle applications with their Node names. The loop skips these until one of their objects or Nodes changes,
     * because a large cluster has thousands of applications.
     */
    private readonly settled = new Map<App, readonly string[]>();
    private readonly byName = new Map<string, App[]>();
    /** The fingerprint of each Node at the previous reconciliation. */
    private nodeStates = new Map<string, string>();
    private isStarted = false;
    private isReconcileQueued = false;

    constructor(private readonly cluster: SimCluster) {
        this.nodeMetadata = new NodeMetadata(cluster);
        this.images = new Images(cluster);
        this.barePods = new BarePods(cluster);
    }

    /** Creates an application. Its first pods are Ready immediately if they can run. */
    add(options: AppOptions): App {
        return this.cluster.world.runAtomically(() => {
            this.start();
            this.nodeMetadata.installDriver(options);
            if (options.pullSecret !== undefined) this.images.secrets.set(options.name, options.pullSecret);
            const app = new App(this.cluster, options);
            this.all.push(app);
            this.byName.set(options.name, [...(this.byName.get(options.name) ?? []), app]);
            app.reconcile(this.cluster.store.list(RESOURCES.nodes), { isInitial: true });
            return app;
        });
    }

    /** Labels the Node `afterSeconds` after each registration, as a cloud controller does. */
    label(nodeName: string, labels: Labels, afterSeconds = 0): void {
        this.nodeMetadata.label(nodeName, labels, afterSeconds);
        this.start();
        this.reconcile();
    }

    /** Returns the application that manages the pod, if any. */
    find({ metadata }: KubeObject): { readonly app: App; readonly pod: AppPod } | undefined {
        for (const app of this.appsByLabel(metadata)) {
            const pod = app.pods.find(({ object }) => object.metadata.uid === metadata.uid);
            if (pod !== undefined) return { app, pod };
        }
        return undefined;
    }

    requestedCpu(nodeName: string): number {
        const requestOf = ({ pods, options: { cpu = 0 } }: App): number =>
            cpu * pods.filter(({ object }) => nodeOf(object) === nodeName).length;
        return this.all.reduce((sum, app) => sum + requestOf(app), 0);
    }

    /** Signals the containers without a kubelet. Each writes to its volume as it exits. */
    stopContainersOn(host: SimHost): void {
        for (const app of this.all)
            for (const pod of app.pods.filter((candidate) => candidate.runsOn(host))) {
                app.claims.write(pod, "signalled");
                pod.killContainer();
                this.settled.delete(app);
            }
    }

    /** Makes a running pod fail its readiness probe for this long. */
    failReadiness(app: App, pod: AppPod, seconds: number): void {
        pod.delayReadiness(this.cluster.world.clock.now + seconds);
        this.settled.delete(app);
        this.reconcileAfter(0);
        this.reconcileAfter(seconds);
    }

    reconcileAfter(seconds: number): void {
        this.cluster.world.clock.after(seconds, () => this.reconcile());
    }

    private start(): void {
        if (this.isStarted) return;
        this.isStarted = true;
        const storageClass = { metadata: { name: STORAGE_CLASS }, provisioner: "example.com/simulated" };
        this.cluster.store.create(RESOURCES.storageClasses, storageClass);
        this.cluster.watchers.push((resource, object, change) => this.onChange(resource, object, change));
        const resync = (): void => {
            this.reconcile();
            this.cluster.world.clock.after(TIMING.resync, resync);
        };
        resync();
    }

    private onChange(resource: Resource, object: KubeObject, change: StoreChange): void {
        for (const app of this.appsByLabel(object.metadata)) this.settled.delete(app);
        const managed = resource === RESOURCES.pods ? this.find(object) : undefined;
        if (managed !== undefined) {
            managed.pod.object = object;
            if (change === "deleted") managed.app.pods = managed.app.pods.filter((pod) => pod !== managed.pod);
        }
        if (resource === RESOURCES.pods && change === "created") this.barePods.add(object);
        if (resource === RESOURCES.nodes && change === "deleted") this.finalizeNode(object);
        if (this.isReconcileQueued || resource === RESOURCES.leases) return;
        this.isReconcileQueued = true;
        this.reconcileAfter(TIMING.controllerLag);
    }

    /** Deletes the claims on a deleted Node, as TopoLVM's node controller does. */
    private finalizeNode({ metadata }: KubeObject): void {
        if (metadata.finalizers?.includes(TOPOLVM_FINALIZER) !== true) return;
        for (const app of this.all.filter(({ options }) => options.volume === "topolvm"))
            for (const [claim, node] of app.claims.disks) if (node === metadata.name) app.deleteClaim(claim);
    }

    private reconcile(): void {
        const { store, etcd } = this.cluster;
        this.isReconcileQueued = false;
        if (!etcd.isAvailable) return;
        this.nodeMetadata.sync({ driverSeconds: this.driverSeconds });
        const nodes = store.list(RESOURCES.nodes);
        this.barePods.sync();
        this.wakeAppsOnChangedNodes(nodes);
        for (const app of this.all) {
            if (this.settled.has(app)) {
                app.minServing = Math.min(app.minServing, app.pods.length);
                continue;
            }
            const revision = store.currentRevision;
            app.reconcile(nodes);
            if (store.currentRevision === revision && app.isSettled) this.settled.set(app, app.nodes);
        }
    }

    private wakeAppsOnChangedNodes(nodes: readonly KubeObject[]): void {
        const previous = this.nodeStates;
        this.nodeStates = new Map(nodes.map((node) => [node.metadata.name, this.fingerprintOf(node)]));
        const changed = [...previous.keys()].filter((name) => previous.get(name) !== this.nodeStates.get(name));
        if (changed.length === 0) return;
        for (const [app, names] of this.settled)
            if (names.some((name) => changed.includes(name))) this.settled.delete(app);
    }

    /** Returns a fingerprint of all Node and host state that a running pod depends on. */
    private fingerprintOf({ metadata }: KubeObject): string {
        const { running, host } = this.cluster.kubelets.get(metadata.name) ?? {};
        const hostState = [host?.name, host?.powered, host?.bootCount, host?.kubeletName];
        return [metadata.resourceVersion, running, ...hostState].join();
    }

    private appsByLabel({ labels }: ObjectMeta): readonly App[] {
        return this.byName.get(labels?.["app"] ?? "") ?? [];
    }
}
