import type { KubeWorkloads } from "../../adapters/kube";
import { Queue } from "../../basics/queue";
import { readyPods } from "../../decide/workloads/recovery";
import {
    type RecordedWorkload,
    type ObservedWorkload,
    type WorkloadOwner,
    type ScalableObject,
    workloadName,
    type WorkloadPod,
} from "../../model/workloads";

/** Limits concurrent API requests, so that they do not delay the renewal of pulumi-mke's lock Leases. */
const CONCURRENCY = 8;

/** Reads workloads and their pods. Caches only the owner of each ReplicaSet. */
export class WorkloadReader {
    private readonly replicaSets = new Map<string, ScalableObject | undefined>();
    private readonly queue = new Queue(CONCURRENCY);

    constructor(private readonly api: KubeWorkloads) {}

    /** Undefined for a bare pod, and for one whose ReplicaSet was deleted. */
    async workloadOf({ owner }: WorkloadPod): Promise<WorkloadOwner | undefined> {
        if (owner?.kind !== "ReplicaSet") return owner;
        const name = workloadName(owner);
        if (!this.replicaSets.has(name)) this.replicaSets.set(name, await this.api.findScalable(owner));
        const replicaSet = this.replicaSets.get(name);
        return replicaSet && (replicaSet.owner ?? owner);
    }

    /** The workloads of these pods, each with its current number of Ready pods. */
    async observeWorkloadsOf(pods: readonly WorkloadPod[]): Promise<ObservedWorkload[]> {
        const owners = await Promise.all(pods.map((pod) => this.queue.run(() => this.workloadOf(pod))));
        const ownersByName = new Map(
            owners.filter((workload) => workload !== undefined).map((workload) => [workloadName(workload), workload]),
        );
        const observed = await this.observe(
            [...ownersByName.values()].map((workload) => ({ ...workload, ready: 0, isScalable: false })),
        );
        return observed.map((workload) => ({
            ...workload,
            ready: readyPods(workload).length,
            isScalable: workload.replicas !== undefined,
        }));
    }

    /** Adds the current pods and desired replica count to each workload. Keeps its recorded `ready` count. */
    observe(workloads: readonly RecordedWorkload[]): Promise<ObservedWorkload[]> {
        return Promise.all(workloads.map((workload) => this.queue.run(() => this.observeWorkload(workload))));
    }

    private async observeWorkload(workload: RecordedWorkload): Promise<ObservedWorkload> {
        const object = await this.api.findScalable(workload);
        // The workload was deleted after it was recorded, so it needs no pods.
        if (object === undefined && workload.isScalable) return { ...workload, replicas: 0, pods: [] };
        const pods: WorkloadPod[] = [];
        for (const pod of await this.api.podsInNamespace(workload.namespace, object?.selector ?? [])) {
            const owner = await this.workloadOf(pod);
            if (owner !== undefined && workloadName(owner) === workloadName(workload)) pods.push(pod);
        }
        return { ...workload, replicas: object?.replicas, minReadySeconds: object?.minReadySeconds, pods };
    }
}
