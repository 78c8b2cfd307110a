import type { SimCluster } from "../k0s/cluster";
import { type KubeObject, type Resource, RESOURCES, type StoreChange } from "../model/store";
import { TIMING } from "../timing";
import { App } from "./app";
import { type AppOptions, hasLabels, type Labels, nodeOf } from "./manifests";
import type { AppPod } from "./pod";

/** The applications of a cluster. Their control loop starts with the first use. */
export class Applications {
    readonly all: App[] = [];
    private readonly labels = new Map<string, Labels>();
    private isStarted = false;
    private isQueued = false;

    constructor(private readonly cluster: SimCluster) {}

    /** The first pods are Ready at once, if they can run. */
    add(options: AppOptions): App {
        return this.cluster.world.act(() => {
            this.start();
            const app = new App(this.cluster, options);
            this.all.push(app);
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
        for (const app of this.all) {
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
        for (const app of this.all) app.reconcile(nodes);
    }
}
