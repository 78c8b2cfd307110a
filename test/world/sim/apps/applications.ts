import type { SimCluster } from "../k0s/cluster";
import { type KubeObject, type ObjectMeta, type Resource, RESOURCES, type StoreChange } from "../model/store";
import { TIMING } from "../timing";
import { App } from "./app";
import { type AppOptions, hasLabels, type Labels, nodeOf } from "./manifests";
import type { AppPod } from "./pod";

/** The applications of a cluster. Their control loop starts with the first use. */
export class Applications {
    readonly all: App[] = [];
    private readonly labels = new Map<string, Labels>();
    /** Applications that need no reconciliation until they or one of these Nodes change. A large cluster has thousands. */
    private readonly settled = new Map<App, readonly string[]>();
    private readonly byName = new Map<string, App[]>();
    private nodeStates = new Map<string, string>();
    private isStarted = false;
    private isQueued = false;

    constructor(private readonly cluster: SimCluster) {}

    /** The first pods are Ready at once, if they can run. */
    add(options: AppOptions): App {
        return this.cluster.world.act(() => {
            this.start();
            const app = new App(this.cluster, options);
            this.all.push(app);
            this.byName.set(options.name, [...(this.byName.get(options.name) ?? []), app]);
            app.reconcile(this.cluster.store.list(RESOURCES.nodes), true);
            return app;
        });
    }

    /** Labels the Node now and whenever it registers, as a cloud controller does. */
    label(nodeName: string, labels: Labels): void {
        this.labels.set(nodeName, { ...this.labels.get(nodeName), ...labels });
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
        if (this.isQueued || resource === RESOURCES.leases) return;
        this.isQueued = true;
        this.reconcileAfter(TIMING.controllerLag);
    }

    private reconcile(): void {
        const { store, etcd } = this.cluster;
        this.isQueued = false;
        if (!etcd.works) return;
        for (const [name, labels] of this.labels) {
            const node = store.get(RESOURCES.nodes, name);
            if (node !== undefined && !hasLabels(node, labels))
                store.update(
                    RESOURCES.nodes,
                    name,
                    ({ metadata }) => (metadata.labels = { ...metadata.labels, ...labels }),
                );
        }
        const nodes = store.list(RESOURCES.nodes);
        this.wakeOnChanged(nodes);
        for (const app of this.all) {
            if (this.settled.has(app)) {
                app.fewest = Math.min(app.fewest, app.pods.length);
                continue;
            }
            const revision = store.currentRevision;
            app.reconcile(nodes);
            const isIdle = store.currentRevision === revision && app.options.kind !== "DaemonSet";
            if (isIdle && app.pods.every(({ isSettled }) => isSettled)) this.settled.set(app, app.nodes);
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
