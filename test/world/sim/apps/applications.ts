import type { SimCluster } from "../k0s/cluster";
import { type KubeObject, type ObjectMeta, type Resource, RESOURCES, type StoreChange } from "../model/store";
import { TIMING } from "../timing";
import { App } from "./app";
import { type AppOptions, type Labels, nodeOf } from "./manifests";
import { NodeMetadata } from "./node-metadata";
import type { AppPod } from "./pod";
import { TOPOLVM_FINALIZER } from "./volume-kinds";

/** The applications of a cluster. Their control loop starts with the first use. */
export class Applications {
    readonly all: App[] = [];
    /** From the registration of a Node until a CSI driver labels it. Nodes that precede the driver are labelled at once. */
    driverSeconds = 0;
    private readonly nodeMetadata: NodeMetadata;
    /** Applications that need no reconciliation until they or one of these Nodes change. A large cluster has thousands. */
    private readonly settled = new Map<App, readonly string[]>();
    private readonly byName = new Map<string, App[]>();
    private nodeStates = new Map<string, string>();
    private isStarted = false;
    private isQueued = false;

    constructor(private readonly cluster: SimCluster) {
        this.nodeMetadata = new NodeMetadata(cluster);
    }

    /** The first pods are Ready at once, if they can run. */
    add(options: AppOptions): App {
        return this.cluster.world.act(() => {
            this.start();
            this.nodeMetadata.installDriver(options);
            const app = new App(this.cluster, options);
            this.all.push(app);
            this.byName.set(options.name, [...(this.byName.get(options.name) ?? []), app]);
            app.reconcile(this.cluster.store.list(RESOURCES.nodes), true);
            return app;
        });
    }

    /** Labels the Node whenever it has been registered for `afterSeconds`, as a cloud controller does. */
    label(nodeName: string, labels: Labels, afterSeconds = 0): void {
        this.nodeMetadata.label(nodeName, labels, afterSeconds);
        this.start();
        this.reconcile();
    }

    find({ metadata }: KubeObject): { readonly app: App; readonly pod: AppPod } | undefined {
        for (const app of this.ownersOf(metadata)) {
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

    reconcileAfter(seconds: number): void {
        this.cluster.world.clock.after(seconds, () => this.reconcile());
    }

    private start(): void {
        if (this.isStarted) return;
        this.isStarted = true;
        this.cluster.watchers.push((resource, object, change) => this.changed(resource, object, change));
        const resync = (): void => {
            this.reconcile();
            this.cluster.world.clock.after(TIMING.resync, resync);
        };
        resync();
    }

    private changed(resource: Resource, object: KubeObject, change: StoreChange): void {
        for (const app of this.ownersOf(object.metadata)) this.settled.delete(app);
        const found = resource === RESOURCES.pods ? this.find(object) : undefined;
        if (found !== undefined) {
            found.pod.object = object;
            if (change === "deleted") found.app.pods = found.app.pods.filter((pod) => pod !== found.pod);
        }
        if (resource === RESOURCES.nodes && change === "deleted") this.finalizeNode(object);
        if (this.isQueued || resource === RESOURCES.leases) return;
        this.isQueued = true;
        this.reconcileAfter(TIMING.controllerLag);
    }

    /** As TopoLVM's node controller, which deletes the claims on a deleted Node. */
    private finalizeNode({ metadata }: KubeObject): void {
        if (metadata.finalizers?.includes(TOPOLVM_FINALIZER) !== true) return;
        for (const app of this.all.filter(({ options }) => options.volume === "topolvm"))
            for (const [claim, disk] of app.claims.disks) if (disk === metadata.name) app.deleteClaim(claim);
    }

    private reconcile(): void {
        const { store, etcd } = this.cluster;
        this.isQueued = false;
        if (!etcd.works) return;
        this.nodeMetadata.sync();
        const nodes = store.list(RESOURCES.nodes);
        this.wakeOnChanged(nodes);
        for (const app of this.all) {
            if (this.settled.has(app)) {
                app.fewest = Math.min(app.fewest, app.pods.length);
                continue;
            }
            const revision = store.currentRevision;
            app.reconcile(nodes);
            if (store.currentRevision === revision && app.isSettled) this.settled.set(app, app.nodes);
        }
    }

    private wakeOnChanged(nodes: readonly KubeObject[]): void {
        const before = this.nodeStates;
        this.nodeStates = new Map(nodes.map((node) => [node.metadata.name, this.stateOf(node)]));
        const changed = [...before.keys()].filter((name) => before.get(name) !== this.nodeStates.get(name));
        if (changed.length === 0) return;
        for (const [app, names] of this.settled)
            if (names.some((name) => changed.includes(name))) this.settled.delete(app);
    }

    /** Everything about a Node that a running pod depends on. */
    private stateOf({ metadata }: KubeObject): string {
        const { running, host } = this.cluster.kubelets.get(metadata.name) ?? {};
        return [metadata.resourceVersion, running, host?.name, host?.powered, host?.boots, host?.kubeletName].join();
    }

    private ownersOf({ labels }: ObjectMeta): readonly App[] {
        return this.byName.get(labels?.["app"] ?? "") ?? [];
    }
}
