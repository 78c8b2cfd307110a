/** One workload with its controllers, its volumes and its disruption budget. */
import type { SimCluster } from "../k0s/cluster";
import { isReady } from "../k0s/kubelet";
import { type KubeObject, type Resource, RESOURCES } from "../model/store";
import {
    type AppOptions,
    hasLabels,
    HOSTNAME,
    isActive,
    type Labels,
    nodeOf,
    ownedBy,
    podSpec,
    unschedulableStatus,
    volumeSpec,
    ZONE,
} from "./manifests";
import { AppPod, setStatus } from "./pod";
import { schedule } from "./scheduler";

const KINDS = {
    Deployment: RESOURCES.deployments,
    StatefulSet: RESOURCES.statefulSets,
    DaemonSet: RESOURCES.daemonSets,
};

export class App {
    pods: AppPod[] = [];
    /** The lowest value of `serving` so far. A test may reset it. */
    fewest = Infinity;
    /** The Node labels that each bound claim requires. */
    readonly volumes = new Map<string, Labels>();
    readonly namespace: string;
    private readonly resource: Resource;
    /** A Deployment's ReplicaSets, newest first. */
    private readonly replicaSets: KubeObject[] = [];

    constructor(
        private readonly cluster: SimCluster,
        readonly options: AppOptions,
    ) {
        const { name, kind = "Deployment", namespace = "default", on, replicas = on?.length ?? 1, budget } = options;
        this.namespace = namespace;
        this.resource = KINDS[kind];
        const labels = { app: name };
        const [metadata, selector] = [{ name, namespace, labels }, { matchLabels: labels }];
        const template = { metadata: { labels }, spec: podSpec(options, `data-${name}`) };
        const policy = kind === "StatefulSet" && { podManagementPolicy: "Parallel" };
        cluster.store.create(this.resource, {
            metadata,
            spec: { selector, template, ...policy, ...(kind !== "DaemonSet" && { replicas }) },
        });
        if (budget) cluster.store.create(RESOURCES.budgets, { metadata, spec: { selector, ...budget } });
        if (kind === "Deployment") this.rollOut();
    }

    /** `Kind namespace/name`. */
    get title(): string {
        return `${this.resource.kind} ${this.namespace}/${this.options.name}`;
    }

    /** How many pods could respond to a request, whatever the API reports. */
    get serving(): number {
        return this.pods.filter(({ serves }) => serves).length;
    }

    /** The Node of each pod, or "Pending"; sorted. */
    get nodes(): string[] {
        return this.active.map(({ object }) => nodeOf(object) ?? "Pending").sort();
    }

    get replicas(): number {
        return Number(this.object?.spec?.["replicas"] ?? this.active.length);
    }

    scale(replicas: number): void {
        this.cluster.store.update(
            this.resource,
            this.options.name,
            (one) => (one.spec = { ...one.spec, replicas }),
            this.namespace,
        );
    }

    delete(): void {
        const { store } = this.cluster;
        for (const resource of [this.resource, RESOURCES.budgets])
            store.delete(resource, this.options.name, this.namespace);
        for (const { metadata } of this.replicaSets) store.delete(RESOURCES.replicaSets, metadata.name, this.namespace);
    }

    /** Starts a Deployment's rolling update, with `maxSurge: 1` and `maxUnavailable: 0`. */
    rollOut(): void {
        const { object, namespace, cluster, options } = this;
        if (object?.kind !== "Deployment") throw new Error(`${this.title} is not an existing Deployment`);
        const hash = cluster.world.random.hex(9);
        const labels = { app: options.name, "pod-template-hash": hash };
        const metadata = { name: `${options.name}-${hash}`, namespace, labels, ownerReferences: ownedBy(object) };
        this.replicaSets.unshift(
            cluster.store.create(RESOURCES.replicaSets, { metadata, spec: { selector: { matchLabels: labels } } }),
        );
    }

    /** As an administrator who gives a volume up: its pod gets an empty one wherever it is scheduled next. */
    deleteClaim(name: string): void {
        this.volumes.delete(name);
        this.cluster.store.delete(RESOURCES.claims, name, this.namespace);
    }

    /** Why the budget forbids the eviction, under the default policy `IfHealthyBudget`. */
    evictionRefusal({ object, isHealthy }: AppPod): string | undefined {
        if (this.budget === undefined || !isActive(object) || object.status?.["phase"] === "Pending") return undefined;
        const { currentHealthy, desiredHealthy } = this.budgetCounts;
        if (currentHealthy > desiredHealthy || (!isHealthy && currentHealthy === desiredHealthy && desiredHealthy > 0))
            return undefined;
        return `The disruption budget ${this.options.name} needs ${desiredHealthy} healthy pods and has ${currentHealthy} currently`;
    }

    /** `isFirst`: the pods start on `options.on`, and are Ready at once. */
    reconcile(nodes: readonly KubeObject[], isFirst = false): void {
        const { object, options } = this;
        if (object === undefined) for (const pod of this.pods) pod.terminate();
        else if (object.kind === "DaemonSet") this.syncDaemonSet(object, nodes);
        else if (object.kind === "StatefulSet") this.syncStatefulSet(object);
        else this.syncDeployment();
        for (const [at, pod] of this.pods.entries()) {
            const pinned = isFirst ? options.on?.[at] : undefined;
            if (nodeOf(pod.object) === undefined && isActive(pod.object)) this.place(pod, nodes, pinned);
            pod.sync(options, isFirst ? 0 : (options.startSeconds ?? 5));
        }
        this.fewest = Math.min(this.fewest, this.serving);
        if (object !== undefined) this.publishStatus(object);
    }

    private get object(): KubeObject | undefined {
        return this.cluster.store.get(this.resource, this.options.name, this.namespace);
    }

    private get budget(): KubeObject | undefined {
        return this.cluster.store.get(RESOURCES.budgets, this.options.name, this.namespace);
    }

    private get active(): AppPod[] {
        return this.pods.filter(({ object }) => isActive(object));
    }

    private get budgetCounts(): { currentHealthy: number; desiredHealthy: number } {
        const { minAvailable, maxUnavailable } = this.budget?.spec ?? {};
        const desiredHealthy = Math.max(0, Number(minAvailable ?? this.replicas - Number(maxUnavailable)));
        return { currentHealthy: this.pods.filter(({ isHealthy }) => isHealthy).length, desiredHealthy };
    }

    private podsOf({ metadata }: KubeObject): AppPod[] {
        return this.active.filter(({ object }) => hasLabels(object, metadata.labels));
    }

    private syncDeployment(): void {
        const {
            replicas,
            replicaSets: [newest],
        } = this;
        if (newest === undefined) return;
        while (this.podsOf(newest).length < replicas && this.active.length <= replicas) this.createPod(newest);
        const updated = this.podsOf(newest).sort((one, other) => Number(other.isHealthy) - Number(one.isHealthy));
        const outdated = this.active.filter((pod) => !updated.includes(pod));
        const missing = Math.max(0, replicas - updated.filter(({ isHealthy }) => isHealthy).length);
        for (const pod of [...updated.slice(replicas), ...outdated.slice(missing)]) pod.terminate();
    }

    /** A replica is recreated only after its pod is gone. */
    private syncStatefulSet(owner: KubeObject): void {
        const missing = new Set(Array.from({ length: this.replicas }, (_, at) => `${owner.metadata.name}-${at}`));
        for (const pod of this.pods) if (!missing.delete(pod.object.metadata.name)) pod.terminate();
        for (const name of missing) this.createPod(owner, name);
    }

    private syncDaemonSet(owner: KubeObject, nodes: readonly KubeObject[]): void {
        const missing = new Set(
            nodes.filter((node) => hasLabels(node, this.options.nodeSelector)).map(({ metadata }) => metadata.name),
        );
        for (const pod of this.pods) if (!missing.delete(pod.daemonOf ?? "")) pod.terminate();
        for (const name of missing) this.createPod(owner).daemonOf = name;
    }

    private createPod(owner: KubeObject, stableName?: string): AppPod {
        const { cluster, options, namespace } = this;
        const name = stableName ?? `${owner.metadata.name}-${cluster.world.random.word(5)}`;
        const claimName = `data-${stableName ?? options.name}`;
        const metadata = { name, namespace, labels: { ...owner.metadata.labels }, ownerReferences: ownedBy(owner) };
        const object = cluster.store.create(RESOURCES.pods, {
            metadata,
            spec: podSpec(options, claimName),
            status: { phase: "Pending" },
        });
        const pod = new AppPod(cluster, object, claimName);
        this.pods.push(pod);
        return pod;
    }

    private place(pod: AppPod, nodes: readonly KubeObject[], pinned: string | undefined): void {
        const { options, cluster } = this;
        // A DaemonSet's pod ignores cordons and taints, but needs room like any other.
        const own = nodes.filter(({ metadata }) => metadata.name === pod.daemonOf).map((one) => ({ ...one, spec: {} }));
        const node =
            nodes.find(({ metadata }) => metadata.name === pinned) ??
            schedule({
                options,
                nodes: pod.daemonOf === undefined ? nodes : own,
                siblings: this.pods.map(({ object }) => object),
                volumeAffinity: this.volumes.get(pod.claimName),
                requestedCpu: (name) => cluster.apps.requestedCpu(name),
            });
        if (typeof node === "string") return pod.setStatus(unschedulableStatus(node));
        if (options.volume === "local") this.provision(pod.claimName, node, HOSTNAME);
        if (options.volume === "zonal") this.provision(pod.claimName, node, ZONE);
        pod.bind(node.metadata.name);
    }

    private provision(name: string, { metadata }: KubeObject, key: string): void {
        if (this.volumes.has(name)) return;
        const { store, world } = this.cluster;
        const value = metadata.labels?.[key];
        if (value === undefined)
            throw new Error(`Node ${metadata.name} needs the label ${key}: see Applications.label`);
        const [volumeName, status] = [`pvc-${world.random.uuid()}`, { phase: "Bound" }];
        const claim = store.create(RESOURCES.claims, {
            metadata: { name, namespace: this.namespace },
            spec: { volumeName },
            status,
        });
        store.create(RESOURCES.volumes, {
            metadata: { name: volumeName },
            spec: volumeSpec(claim, key, value),
            status,
        });
        this.volumes.set(name, { [key]: value });
    }

    private publishStatus(object: KubeObject): void {
        const { cluster, budget } = this;
        // Unlike a ReplicaSet, a StatefulSet counts its terminating pods.
        setStatus(
            cluster,
            this.resource,
            object,
            workloadStatus(object, object.kind === "StatefulSet" ? this.pods : this.active),
        );
        for (const { metadata } of this.replicaSets) {
            let set = cluster.store.get(RESOURCES.replicaSets, metadata.name, this.namespace);
            if (set === undefined) continue;
            const pods = this.podsOf(set);
            if (set.spec?.["replicas"] !== pods.length)
                set = cluster.store.replace(RESOURCES.replicaSets, set, {
                    ...set,
                    spec: { ...set.spec, replicas: pods.length },
                });
            setStatus(cluster, RESOURCES.replicaSets, set, workloadStatus(set, pods));
        }
        if (budget === undefined) return;
        const counts = this.budgetCounts;
        setStatus(cluster, RESOURCES.budgets, budget, {
            ...counts,
            observedGeneration: budget.metadata.generation,
            expectedPods: this.replicas,
            disruptionsAllowed: Math.max(0, counts.currentHealthy - counts.desiredHealthy),
        });
    }
}

/** The API omits a `readyReplicas` of 0. */
function workloadStatus({ kind, metadata }: KubeObject, pods: readonly AppPod[]): Record<string, unknown> {
    const ready = pods.filter(({ object }) => isReady(object.status)).length;
    const observedGeneration = metadata.generation;
    if (kind === "DaemonSet") return { observedGeneration, desiredNumberScheduled: pods.length, numberReady: ready };
    return {
        observedGeneration,
        replicas: pods.length,
        ...(ready > 0 && { readyReplicas: ready, availableReplicas: ready }),
    };
}
