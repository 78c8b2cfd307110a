import type { KubeWorkloads } from "../../adapters/kube";
import { Queue } from "../../basics/queue";
import { readyPods } from "../../decide/workloads/recovery";
import {
    isBuiltIn,
    type ObservedWorkload,
    type OwnerObject,
    type RecordedWorkload,
    type WorkloadOwner,
    workloadName,
    type WorkloadPod,
} from "../../model/drains/workloads";

/** Limits concurrent API requests, so that they do not delay the renewal of pulumi-mke's lock Leases. */
const CONCURRENCY = 8;
/** Owner references can form a cycle. */
const MAX_OWNER_DEPTH = 6;
/** These count as workloads of their own, even if a custom resource owns them. */
const WORKLOAD_KINDS = ["Deployment", "StatefulSet", "DaemonSet", "Job"];

/** Reads workloads and their pods. Caches only who owns what. */
export class WorkloadReader {
    private readonly owners = new Map<string, OwnerObject>();
    private readonly queue = new Queue(CONCURRENCY);

    constructor(private readonly api: KubeWorkloads) {}

    /** The workloads of these pods. Each one's `ready` is its current number of Ready pods. */
    async observeWorkloadsOf(pods: readonly WorkloadPod[]): Promise<ObservedWorkload[]> {
        const chains = await Promise.all(pods.map((pod) => this.queue.run(() => this.ownersOf(pod))));
        const workloads = chains.flatMap((chain) => chain.at(-1) ?? []);
        return this.observeOwners([...new Map(workloads.map((owner) => [workloadName(owner), owner])).values()]);
    }

    /** Adds the current pods and desired replica count to each workload. Keeps its recorded `ready` count. */
    observe(workloads: readonly RecordedWorkload[]): Promise<ObservedWorkload[]> {
        return Promise.all(workloads.map((workload) => this.queue.run(() => this.observeWorkload(workload))));
    }

    /** The workload and its siblings, if it is one of an operator's StatefulSets with a single replica each. */
    async withSiblings(workload: ObservedWorkload): Promise<ObservedWorkload[]> {
        const { kind, replicas, controller } = workload;
        if (kind !== "StatefulSet" || replicas !== 1 || controller === undefined) return [workload];
        const siblings = (await this.api.statefulSetsOf(controller)).filter(({ name }) => name !== workload.name);
        return [workload, ...(await this.observeOwners(siblings))];
    }

    /** Like `observe`, with the siblings of each workload. Lists each workload once. */
    async observeWithSiblings(workloads: readonly RecordedWorkload[]): Promise<ObservedWorkload[]> {
        const groups = await Promise.all(
            (await this.observe(workloads)).map((workload) => this.withSiblings(workload)),
        );
        return [...new Map(groups.flat().map((workload) => [workloadName(workload), workload])).values()];
    }

    private async observeOwners(owners: readonly WorkloadOwner[]): Promise<ObservedWorkload[]> {
        const observed = await this.observe(owners.map((owner) => ({ ...owner, ready: 0, isScalable: true })));
        return observed.map((workload) => {
            const { pods, replicas } = workload;
            const activePods = pods.filter(({ state }) => state !== "ended");
            const isScalable =
                replicas !== undefined &&
                (isBuiltIn(workload) || activePods.filter((pod) => pod.ownerKind !== "ReplicaSet").length <= replicas);
            const ready = readyPods(workload).length;
            return { ...workload, ready, isScalable, replicas: isScalable ? replicas : undefined };
        });
    }

    private async observeWorkload(workload: RecordedWorkload): Promise<ObservedWorkload> {
        const object = await this.api.findOwner(workload);
        if (object?.isDeleted === true) return { ...workload, replicas: 0, pods: [] };
        const pods: WorkloadPod[] = [];
        const candidates = await this.api.podsInNamespace(workload.namespace, object?.selector ?? []);
        const jobPod = candidates.find(
            ({ ownerKind, name, state }) =>
                ownerKind === "Job" && state !== "ended" && name.startsWith(`${workload.name}-`),
        );
        for (const pod of candidates) {
            if (!(await this.mayOwn(workload, pod.owner))) continue;
            const owners = await this.ownersOf(pod, workloadName(workload));
            if (owners.map(workloadName).includes(workloadName(workload))) pods.push(pod);
        }
        const { replicas, minReadySeconds, isOrdered, owner: controller } = object ?? {};
        const countsPods = workload.isScalable || replicas === 0;
        return {
            ...workload,
            replicas: countsPods ? replicas : undefined,
            minReadySeconds,
            isOrdered,
            controller,
            pods,
            jobPod,
        };
    }

    /** Rules out another workload's pod without reading its owners again. A custom resource has no selector to do so. */
    private async mayOwn(workload: WorkloadOwner, owner: WorkloadOwner | undefined, depth = 0): Promise<boolean> {
        if (owner === undefined || depth === MAX_OWNER_DEPTH) return false;
        if (workloadName(owner) === workloadName(workload)) return true;
        if (WORKLOAD_KINDS.includes(owner.kind)) return false;
        return this.mayOwn(workload, await this.api.controllerOf(owner), depth + 1);
    }

    /**
     * The pod's owners, up to its workload or to `stopAt`. The workload is the first owner that can be scaled, or else
     * the last. An owner below it may be recreated with its pod, as a VirtualMachine's VirtualMachineInstance is. Empty
     * for a bare pod, and for one whose ReplicaSet was deleted.
     */
    private async ownersOf(pod: WorkloadPod, stopAt?: string): Promise<WorkloadOwner[]> {
        const chain: WorkloadOwner[] = [];
        for (let owner = pod.owner; owner !== undefined && chain.length < MAX_OWNER_DEPTH;) {
            chain.push(owner);
            const name = workloadName(owner);
            if (name === stopAt || WORKLOAD_KINDS.includes(owner.kind)) break;
            const object = this.owners.get(name) ?? (await this.api.findOwner(owner));
            if (object?.isDeleted === false) this.owners.set(name, object);
            else if (owner.kind === "ReplicaSet") return [];
            owner = owner.kind === "ReplicaSet" || object?.replicas === undefined ? object?.owner : undefined;
        }
        return chain;
    }
}
