/** A simulated workload with its controllers, volumes and disruption budget. */
import type { SimCluster } from "../k0s/cluster";
import { isReady } from "../k0s/kubelet";
import { type KubeObject, type Resource, RESOURCES } from "../model/store";
import { omitUndefined } from "../../../../provider/basics/omit-undefined";
import { Claims } from "./claims";
import { defineResource, ensureParent } from "./custom-resources";
import { type AppOptions, hasLabels, isActive, type Labels, nodeOf, ownedBy, podSpec, workloadSpec } from "./manifests";
import { Operator } from "./operator";
import { AppPod, setStatus } from "./pod";
import { unschedulableStatus } from "./pod-status";
import { schedule } from "./scheduler";
import { volumeKindOf } from "./volume-kinds";

const WORKLOAD_RESOURCES = {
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
    /** While set, the API server rejects a Deployment's new pods with this message. */
    createError: string | undefined;
    /** The `spec.nodeName` of new pods, which then bypass the scheduler. */
    nodeName: string | undefined;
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
    get volumeAffinities(): ReadonlyMap<string, Labels> {
        return this.claims.affinities;
    }

    /** True if `reconcile` has nothing to do until one of the application's objects or Nodes changes. */
    get isSettled(): boolean {
        const { kind, runSeconds } = this.options;
        const needsEveryResync =
            kind === "DaemonSet" ||
            kind === "Custom" ||
            runSeconds !== undefined ||
            this.isStuck ||
            this.createError !== undefined;
        return !needsEveryResync && this.pods.every(({ isSettled }) => isSettled);
    }

    /** The workload as `Kind namespace/name`. */
    get title(): string {
        return `${this.resource.kind} ${this.namespace}/${this.options.name}`;
    }

    /** The number of pods that could respond to a request, regardless of the readiness that the API reports. */
    get serving(): number {
        return this.pods.filter(({ isServing }) => isServing).length;
    }

    /** The sorted Node names of the pods, with "Pending" for an unscheduled pod. */
    get nodes(): string[] {
        return this.activePods.map(({ object }) => nodeOf(object) ?? "Pending").sort();
    }

    get replicas(): number {
        return Number(this.workload?.spec?.[this.replicasField] ?? this.activePods.length);
    }

    scale(replicas: number): void {
        const change = { [this.replicasField]: replicas };
        const setReplicas = (workload: KubeObject) => (workload.spec = { ...workload.spec, ...change });
        this.cluster.store.update(this.resource, this.options.name, setReplicas, this.namespace);
    }

    delete(): void {
        const { store } = this.cluster;
        const { parent, owner, name } = this.options;
        this.isDeleted = true;
        if (parent && owner?.operator === "newOwner")
            store.delete(defineResource(store, parent), parent.name ?? name, this.namespace);
        for (const resource of [this.resource, RESOURCES.budgets]) store.delete(resource, name, this.namespace);
        for (const { metadata } of this.replicaSets) store.delete(RESOURCES.replicaSets, metadata.name, this.namespace);
    }

    /** Starts a Deployment's rolling update, with `maxSurge: 1` and `maxUnavailable: 0`. */
    rollOut(): void {
        const { workload, namespace, cluster, options } = this;
        if (workload?.kind !== "Deployment") throw new Error(`${this.title} is not an existing Deployment`);
        const hash = cluster.world.random.hex(9);
        const labels = { app: options.name, "pod-template-hash": hash };
        const metadata = { name: `${options.name}-${hash}`, namespace, labels, ownerReferences: ownedBy(workload) };
        const template = { metadata: { labels }, spec: podSpec(options, `data-${options.name}`) };
        const spec = { selector: { matchLabels: labels }, template };
        this.replicaSets.unshift(cluster.store.create(RESOURCES.replicaSets, { metadata, spec }));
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
        const isAtMinimum = currentHealthy === desiredHealthy && desiredHealthy > 0;
        if (currentHealthy > desiredHealthy || (isAtMinimum && !isHealthy)) return undefined;
        return `The disruption budget ${this.options.name} needs ${desiredHealthy} healthy pods and has ${currentHealthy} currently`;
    }

    /** Runs the workload's controllers once. If `isInitial` is true, the pods start on `options.on` and are Ready immediately. */
    reconcile(nodes: readonly KubeObject[], { isInitial = false } = {}): void {
        const { workload, options } = this;
        this.claims.sync(this.pods);
        if (workload === undefined) for (const pod of this.pods) pod.terminate();
        else if (workload.kind === "DaemonSet") this.syncDaemonSet(workload, nodes);
        else if (workload.kind === "Deployment") this.syncDeployment();
        else if (!this.isStuck) this.operator.sync(workload, isInitial);
        const startSeconds = isInitial ? 0 : (options.startSeconds ?? 5);
        for (const [index, pod] of this.pods.entries()) {
            const pinnedNode = isInitial ? options.on?.[index] : undefined;
            if (nodeOf(pod.object) === undefined && isActive(pod.object)) this.schedulePod(pod, nodes, pinnedNode);
            pod.sync(options, startSeconds);
            this.claims.write(pod);
        }
        if (options.hasStandby === true) this.electLeader(startSeconds);
        this.minServing = Math.min(this.minServing, this.serving);
        this.publishStatus();
    }

    /** The Deployment, StatefulSet, DaemonSet or custom resource. */
    private get workload(): KubeObject | undefined {
        return this.cluster.store.get(this.resource, this.options.name, this.namespace);
    }

    private get replicasField(): string {
        return this.options.kind === "Custom" ? "instances" : "replicas";
    }

    /** True if the pods have random names and therefore share one claim, which no controller creates. */
    private get sharesClaim(): boolean {
        const { kind, owner, volume } = this.options;
        const operatorUsesRandomNames = owner?.operator === "newOwner" || owner?.operator === "runOnce";
        const hasStableNames = kind === "StatefulSet" || (kind === "Custom" && !operatorUsesRandomNames);
        return !hasStableNames && volume !== "ephemeral";
    }

    private get budget(): KubeObject | undefined {
        return this.cluster.store.get(RESOURCES.budgets, this.options.name, this.namespace);
    }

    /** The pods that are not terminating. */
    private get activePods(): AppPod[] {
        return this.pods.filter(({ object }) => isActive(object));
    }

    private get budgetCounts(): { currentHealthy: number; desiredHealthy: number } {
        const { minAvailable, maxUnavailable } = this.budget?.spec ?? {};
        const desiredHealthy = Math.max(0, Number(minAvailable ?? this.replicas - Number(maxUnavailable)));
        return { currentHealthy: this.pods.filter(({ isHealthy }) => isHealthy).length, desiredHealthy };
    }

    private podsOf({ metadata }: KubeObject): AppPod[] {
        return this.activePods.filter(({ object }) => hasLabels(object, metadata.labels));
    }

    private createOwner(): void {
        const { cluster, options, namespace } = this;
        const parent = ensureParent(cluster.store, options);
        const ownerReferences = parent && ownedBy(parent);
        const metadata = omitUndefined({
            name: options.name,
            namespace,
            labels: { app: options.name },
            ownerReferences,
        });
        cluster.store.create(this.resource, { metadata, spec: workloadSpec(options) });
    }

    private electLeader(startSeconds: number): void {
        if (this.pods.some(({ isStandby, isRunning }) => !isStandby && isRunning)) return;
        for (const pod of this.pods) pod.isStandby = true;
        const leader = this.activePods.find(({ isRunning }) => isRunning);
        leader?.promote(startSeconds);
        leader?.sync(this.options, startSeconds);
    }

    /** Creates pods of the newest ReplicaSet, and terminates an old pod for each new pod that is Ready. */
    private syncDeployment(): void {
        const { replicas } = this;
        const [newest] = this.replicaSets;
        if (newest === undefined || this.createError !== undefined) return;
        while (this.podsOf(newest).length < replicas && this.activePods.length <= replicas) this.createPod(newest);
        const updated = this.podsOf(newest).sort((a, b) => Number(b.isHealthy) - Number(a.isHealthy));
        const outdated = this.activePods.filter((pod) => !updated.includes(pod));
        const unavailable = Math.max(0, replicas - updated.filter(({ isHealthy }) => isHealthy).length);
        for (const pod of [...updated.slice(replicas), ...outdated.slice(unavailable)]) pod.terminate();
    }

    private syncDaemonSet(owner: KubeObject, nodes: readonly KubeObject[]): void {
        const selectedNodes = nodes.filter((node) => hasLabels(node, this.options.nodeSelector));
        const nodesWithoutPod = new Set(selectedNodes.map(({ metadata }) => metadata.name));
        for (const pod of this.pods) {
            const isNeeded = nodesWithoutPod.delete(pod.daemonSetNode ?? "");
            if (!isNeeded) pod.terminate();
        }
        for (const name of nodesWithoutPod) this.createPod(owner).daemonSetNode = name;
    }

    claimNameOf(podName: string): string {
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
        const spec = podSpec(options, claimName);
        if (this.nodeName !== undefined) {
            spec["nodeName"] = this.nodeName;
            Object.assign(metadata, { managedFields: [{ fieldsV1: { "f:spec": { "f:nodeName": {} } } }] });
        }
        const object = cluster.store.create(RESOURCES.pods, { metadata, spec, status: { phase: "Pending" } });
        const pod = new AppPod(cluster, object, claimName);
        pod.isStandby = options.hasStandby === true;
        this.pods.push(pod);
        if (!this.sharesClaim) this.claims.ensure(claimName, options.volume === "ephemeral" ? object : undefined);
        return pod;
    }

    private schedulePod(pod: AppPod, nodes: readonly KubeObject[], pinnedNode: string | undefined): void {
        const { options, cluster } = this;
        // A DaemonSet's pod ignores cordons and taints, but still needs free CPU.
        const daemonNodes = nodes
            .filter(({ metadata }) => metadata.name === pod.daemonSetNode)
            .map((node) => ({ ...node, spec: {} }));
        const volumeKind = volumeKindOf(options);
        const nodeOrError =
            nodes.find(({ metadata }) => metadata.name === pinnedNode) ??
            schedule({
                options,
                nodes: pod.daemonSetNode === undefined ? nodes : daemonNodes,
                siblings: this.pods.map(({ object }) => object),
                volumeAffinity: this.volumeAffinities.get(pod.claimName),
                topologyKey: volumeKind?.topologyKey,
                claimError: this.claims.schedulingError(pod.claimName),
                requestedCpu: (name) => cluster.apps.requestedCpu(name),
            });
        if (typeof nodeOrError === "string") return pod.setStatus(unschedulableStatus(nodeOrError));
        if (volumeKind !== undefined) this.claims.bind(pod.claimName, nodeOrError, volumeKind);
        pod.bind(nodeOrError.metadata.name);
    }

    /** Updates the status of the workload, its ReplicaSets and its disruption budget. */
    private publishStatus(): void {
        const { cluster, workload, budget } = this;
        if (workload === undefined) return;
        // Unlike a ReplicaSet, a StatefulSet counts its terminating pods.
        const countedPods = workload.kind === "StatefulSet" ? this.pods : this.activePods;
        setStatus(cluster, this.resource, workload, workloadStatus(workload, countedPods));
        for (const { metadata } of this.replicaSets) {
            let replicaSet = cluster.store.get(RESOURCES.replicaSets, metadata.name, this.namespace);
            if (replicaSet === undefined) continue;
            const pods = this.podsOf(replicaSet);
            const isRejected =
                this.createError !== undefined &&
                metadata === this.replicaSets[0]?.metadata &&
                pods.length < this.replicas;
            const replicas = isRejected ? this.replicas : pods.length;
            if (replicaSet.spec?.["replicas"] !== replicas) {
                const spec = { ...replicaSet.spec, replicas };
                replicaSet = cluster.store.replace(RESOURCES.replicaSets, replicaSet, { ...replicaSet, spec });
            }
            const failure = {
                type: "ReplicaFailure",
                status: "True",
                reason: "FailedCreate",
                message: this.createError,
            };
            const status = { ...workloadStatus(replicaSet, pods), ...(isRejected && { conditions: [failure] }) };
            setStatus(cluster, RESOURCES.replicaSets, replicaSet, status);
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
    if (kind !== "Custom") return WORKLOAD_RESOURCES[kind];
    if (owner === undefined) throw new Error(`the Custom application ${name} needs an owner`);
    return defineResource(store, owner);
}

/** The API omits a `readyReplicas` of 0. */
function workloadStatus({ apiVersion, kind, metadata }: KubeObject, pods: readonly AppPod[]): Record<string, unknown> {
    const ready = pods.filter(({ object }) => isReady(object.status)).length;
    const observedGeneration = metadata.generation;
    if (apiVersion !== "apps/v1") return { instances: pods.length, readyInstances: ready };
    if (kind === "DaemonSet") return { observedGeneration, desiredNumberScheduled: pods.length, numberReady: ready };
    const readyCounts = ready > 0 ? { readyReplicas: ready, availableReplicas: ready } : {};
    return { observedGeneration, replicas: pods.length, ...readyCounts };
}
