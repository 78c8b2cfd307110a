/** A simulated workload with its controllers, volumes and disruption budget. */
import type { SimCluster } from "../k0s/cluster";
import { isReady } from "../k0s/kubelet";
import { type KubeObject, type Resource, RESOURCES } from "../model/store";
import { Claims } from "./claims";
import { defineResource, ensureParent } from "./custom-resources";
import {
    type AppOptions,
    hasLabels,
    isActive,
    type Labels,
    nodeOf,
    ownedBy,
    podSpec,
    unschedulableStatus,
    workloadSpec,
} from "./manifests";
import { Operator } from "./operator";
import { AppPod, setStatus } from "./pod";
import { schedule } from "./scheduler";
import { volumeKindOf } from "./volume-kinds";

const KINDS = {
    Deployment: RESOURCES.deployments,
    StatefulSet: RESOURCES.statefulSets,
    DaemonSet: RESOURCES.daemonSets,
};

export class App {
    pods: AppPod[] = [];
    /** The lowest value of `serving` so far. A test may reset it. */
    minServing = Infinity;
    /** While true, the controller of a StatefulSet or custom resource is stopped and creates no pods. */
    isStuck = false;
    readonly claims: Claims;
    readonly namespace: string;
    private readonly resource: Resource;
    private readonly operator: Operator;
    private isDeleted = false;
    /** A Deployment's ReplicaSets, newest first. */
    private readonly replicaSets: KubeObject[] = [];

    constructor(
        private readonly cluster: SimCluster,
        readonly options: AppOptions,
    ) {
        const { name, kind = "Deployment", namespace = "default", budget } = options;
        this.namespace = namespace;
        this.resource = resourceOf(cluster, options);
        this.claims = new Claims(cluster, options, namespace);
        this.operator = new Operator(cluster, this);
        this.createOwner();
        const labels = { app: name };
        const spec = { selector: { matchLabels: labels }, ...budget };
        if (budget) cluster.store.create(RESOURCES.budgets, { metadata: { name, namespace, labels }, spec });
        if (this.sharesClaim) this.claims.ensure(`data-${name}`);
        if (kind === "Deployment") this.rollOut();
    }

    /** The Node labels that each bound claim requires. */
    get volumes(): ReadonlyMap<string, Labels> {
        return this.claims.affinities;
    }

    /** True if `reconcile` has nothing to do until one of the application's objects or Nodes changes. */
    get isSettled(): boolean {
        const { kind, runSeconds } = this.options;
        const isPolled = kind === "DaemonSet" || kind === "Custom" || runSeconds !== undefined || this.isStuck;
        return !isPolled && this.pods.every(({ isSettled }) => isSettled);
    }

    /** The workload as `Kind namespace/name`. */
    get title(): string {
        return `${this.resource.kind} ${this.namespace}/${this.options.name}`;
    }

    /** The number of pods that could respond to a request, regardless of the readiness that the API reports. */
    get serving(): number {
        return this.pods.filter(({ isServing: serves }) => serves).length;
    }

    /** The sorted Node names of the pods, with "Pending" for an unscheduled pod. */
    get nodes(): string[] {
        return this.active.map(({ object }) => nodeOf(object) ?? "Pending").sort();
    }

    get replicas(): number {
        return Number(this.object?.spec?.[this.replicasField] ?? this.active.length);
    }

    scale(replicas: number): void {
        this.cluster.store.update(
            this.resource,
            this.options.name,
            (workload) => (workload.spec = { ...workload.spec, [this.replicasField]: replicas }),
            this.namespace,
        );
    }

    delete(): void {
        const { store } = this.cluster;
        this.isDeleted = true;
        const { parent, owner, name } = this.options;
        if (parent && owner?.operator === "newOwner")
            store.delete(defineResource(store, parent), parent.name ?? name, this.namespace);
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

    /** Deletes a claim as an administrator would. The claim's pod gets an empty volume when it is next scheduled. */
    deleteClaim(name: string): void {
        this.claims.remove(name);
        if (this.sharesClaim) this.claims.ensure(name);
        if (this.options.owner?.operator === "newNames") this.podNamed(name)?.terminate();
    }

    podNamed(name: string): AppPod | undefined {
        return this.pods.find(({ object }) => object.metadata.name === name);
    }

    /** Deletes the pods' owner, and creates an owner with the same name after `seconds`. */
    recreateOwner(seconds: number): void {
        this.cluster.store.delete(this.resource, this.options.name, this.namespace);
        this.cluster.world.clock.after(seconds, () => (this.isDeleted ? undefined : this.createOwner()));
    }

    /** Returns the reason why the budget forbids the eviction, under the default policy `IfHealthyBudget`. */
    evictionRefusal({ object, isHealthy }: AppPod): string | undefined {
        if (this.budget === undefined || !isActive(object) || object.status?.["phase"] === "Pending") return undefined;
        const { currentHealthy, desiredHealthy } = this.budgetCounts;
        if (currentHealthy > desiredHealthy || (!isHealthy && currentHealthy === desiredHealthy && desiredHealthy > 0))
            return undefined;
        return `The disruption budget ${this.options.name} needs ${desiredHealthy} healthy pods and has ${currentHealthy} currently`;
    }

    /** Runs the workload's controllers once. If `isInitial` is true, the pods start on `options.on` and are Ready immediately. */
    reconcile(nodes: readonly KubeObject[], isInitial = false): void {
        const { object, options } = this;
        this.claims.sync(this.pods);
        if (object === undefined) for (const pod of this.pods) pod.terminate();
        else if (object.kind === "DaemonSet") this.syncDaemonSet(object, nodes);
        else if (object.kind === "Deployment") this.syncDeployment();
        else if (!this.isStuck && options.kind === "Custom") this.operator.sync(object, isInitial);
        else if (!this.isStuck) this.syncStatefulSet(object, isInitial);
        const startSeconds = isInitial ? 0 : (options.startSeconds ?? 5);
        for (const [index, pod] of this.pods.entries()) {
            const pinned = isInitial ? options.on?.[index] : undefined;
            if (nodeOf(pod.object) === undefined && isActive(pod.object)) this.schedulePod(pod, nodes, pinned);
            pod.sync(options, startSeconds);
        }
        if (options.hasStandby === true) this.electLeader(startSeconds);
        this.minServing = Math.min(this.minServing, this.serving);
        const current = this.object;
        if (current !== undefined) this.publishStatus(current);
    }

    private get object(): KubeObject | undefined {
        return this.cluster.store.get(this.resource, this.options.name, this.namespace);
    }

    private get replicasField(): string {
        return this.options.kind === "Custom" ? "instances" : "replicas";
    }

    /** True if the pods have random names and therefore share one claim, which no controller creates. */
    private get sharesClaim(): boolean {
        const { kind, owner, volume } = this.options;
        const hasStableNames =
            kind === "Custom" ? !["newOwner", "runOnce"].includes(owner?.operator ?? "") : kind === "StatefulSet";
        return !hasStableNames && volume !== "ephemeral";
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

    private createOwner(): void {
        const { cluster, options, namespace } = this;
        const parent = ensureParent(cluster.store, options);
        const metadata = { name: options.name, namespace, labels: { app: options.name } };
        cluster.store.create(this.resource, {
            metadata: { ...metadata, ...(parent && { ownerReferences: ownedBy(parent) }) },
            spec: workloadSpec(options),
        });
    }

    private electLeader(startSeconds: number): void {
        if (this.pods.some(({ isStandby, isRunning: runs }) => !isStandby && runs)) return;
        for (const pod of this.pods) pod.isStandby = true;
        const leader = this.active.find(({ isRunning: runs }) => runs);
        leader?.promote(startSeconds);
        leader?.sync(this.options, startSeconds);
    }

    private syncDeployment(): void {
        const {
            replicas,
            replicaSets: [newest],
        } = this;
        if (newest === undefined) return;
        while (this.podsOf(newest).length < replicas && this.active.length <= replicas) this.createPod(newest);
        const updated = this.podsOf(newest).sort((a, b) => Number(b.isHealthy) - Number(a.isHealthy));
        const outdated = this.active.filter((pod) => !updated.includes(pod));
        const missing = Math.max(0, replicas - updated.filter(({ isHealthy }) => isHealthy).length);
        for (const pod of [...updated.slice(replicas), ...outdated.slice(missing)]) pod.terminate();
    }

    /** A replica is recreated only after its pod is gone, and not while its claim is terminating. */
    syncStatefulSet(owner: KubeObject, isInitial = false): void {
        const names = Array.from({ length: this.replicas }, (_, index) => `${owner.metadata.name}-${index}`);
        for (const pod of this.pods) if (!names.includes(pod.object.metadata.name)) pod.terminate();
        for (const name of names) {
            const pod = this.podNamed(name);
            if (pod === undefined && !this.claims.isTerminating(this.claimNameOf(name))) this.createPod(owner, name);
            if (pod?.object.status?.["phase"] === "Pending") this.claims.ensure(pod.claimName);
            if (this.options.ordered === true && !isInitial && pod?.isHealthy !== true) return;
        }
    }

    private syncDaemonSet(owner: KubeObject, nodes: readonly KubeObject[]): void {
        const missing = new Set(
            nodes.filter((node) => hasLabels(node, this.options.nodeSelector)).map(({ metadata }) => metadata.name),
        );
        for (const pod of this.pods) if (!missing.delete(pod.daemonSetNode ?? "")) pod.terminate();
        for (const name of missing) this.createPod(owner).daemonSetNode = name;
    }

    private claimNameOf(podName: string): string {
        const { name, volume, owner } = this.options;
        if (volume === "ephemeral") return `${podName}-data`;
        if (owner?.operator === "newNames") return podName;
        return `data-${this.sharesClaim ? name : podName}`;
    }

    createPod(owner: KubeObject, stableName?: string): AppPod {
        const { cluster, options, namespace } = this;
        const name = stableName ?? `${owner.metadata.name}-${cluster.world.random.word(5)}`;
        const claimName = this.claimNameOf(name);
        const metadata = { name, namespace, labels: { ...owner.metadata.labels }, ownerReferences: ownedBy(owner) };
        const object = cluster.store.create(RESOURCES.pods, {
            metadata,
            spec: podSpec(options, claimName),
            status: { phase: "Pending" },
        });
        const pod = new AppPod(cluster, object, claimName);
        pod.isStandby = options.hasStandby === true;
        this.pods.push(pod);
        if (!this.sharesClaim) this.claims.ensure(claimName, options.volume === "ephemeral" ? object : undefined);
        return pod;
    }

    private schedulePod(pod: AppPod, nodes: readonly KubeObject[], pinned: string | undefined): void {
        const { options, cluster } = this;
        // A DaemonSet's pod ignores cordons and taints, but still needs free CPU.
        const daemonNodes = nodes
            .filter(({ metadata }) => metadata.name === pod.daemonSetNode)
            .map((node) => ({ ...node, spec: {} }));
        const kind = volumeKindOf(options);
        const node =
            nodes.find(({ metadata }) => metadata.name === pinned) ??
            schedule({
                options,
                nodes: pod.daemonSetNode === undefined ? nodes : daemonNodes,
                siblings: this.pods.map(({ object }) => object),
                volumeAffinity: this.volumes.get(pod.claimName),
                topologyKey: kind?.key,
                claimError: this.claims.schedulingError(pod.claimName),
                requestedCpu: (name) => cluster.apps.requestedCpu(name),
            });
        if (typeof node === "string") return pod.setStatus(unschedulableStatus(node));
        if (kind !== undefined) this.claims.bind(pod.claimName, node, kind.key);
        pod.bind(node.metadata.name);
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

function resourceOf({ store }: SimCluster, { name, kind = "Deployment", owner }: AppOptions): Resource {
    if (kind !== "Custom") return KINDS[kind];
    if (owner === undefined) throw new Error(`the Custom application ${name} needs an owner`);
    return defineResource(store, owner);
}

/** The API omits a `readyReplicas` of 0. */
function workloadStatus({ apiVersion, kind, metadata }: KubeObject, pods: readonly AppPod[]): Record<string, unknown> {
    const ready = pods.filter(({ object }) => isReady(object.status)).length;
    const observedGeneration = metadata.generation;
    if (apiVersion !== "apps/v1") return { instances: pods.length, readyInstances: ready };
    if (kind === "DaemonSet") return { observedGeneration, desiredNumberScheduled: pods.length, numberReady: ready };
    return {
        observedGeneration,
        replicas: pods.length,
        ...(ready > 0 && { readyReplicas: ready, availableReplicas: ready }),
    };
}
