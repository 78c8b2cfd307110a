/** Before a drain, finds a Node for each volume that a rule moves. Nothing here writes, so that a dry run can use it. */
import { Deadline } from "../../basics/deadline";
import { MkeError, reasonOf } from "../../basics/errors";
import { shortList } from "../../basics/text";
import type { Obstacle, VolumeEvidence } from "../../decide/workloads/losses";
import { describeManagedVolume } from "../../decide/workloads/move-reports";
import {
    type Allocation,
    findDirectoryObstacle,
    findLackOfSpace,
    findVolumeConflict,
    findVolumeObstacle,
    groupByPods,
    rankTargets,
} from "../../decide/workloads/move-targets";
import { findMisfit } from "../../decide/workloads/placement";
import { staysOnNode } from "../../decide/workloads/rules";
import { claimsOf } from "../../decide/workloads/volumes";
import type { NodeObject } from "../../model/cluster";
import type { DirectoryFacts, MovingVolume, PlannedMove, VolumeDirectory } from "../../model/volume-moves";
import { hasFinished, parseQualifiedName, type PersistentVolume, type WorkloadPod } from "../../model/workloads";
import { remainingOf, takersAmong } from "../workloads/leaving-nodes";
import type { Subject } from "../workloads/refuse-losses";
import { toReplicaClaim } from "../workloads/volume-evidence";
import { reachVolumes } from "./hosts";
import { readMoveRecords } from "./move-records";

const NO_TARGET_ADVICE =
    "Add a node that can take the pod and its volumes, or correct one of these, and run `pulumi up` again.";

export interface MovePlan {
    readonly moves: PlannedMove[];
    /** By the volume's name. */
    readonly obstacles: Map<string, Obstacle>;
    /** The bytes in each volume that could be measured, by its name. */
    readonly sizes: Map<string, number>;
    readonly warnings: string[];
}

export async function planMoves(operation: Subject, volumes: readonly VolumeEvidence[]): Promise<MovePlan> {
    const plan: MovePlan = { moves: [], obstacles: new Map(), sizes: new Map(), warnings: [] };
    if (volumes.length === 0) return plan;
    const { kube } = operation.cluster;
    const namespaces = [...new Set(volumes.map(({ subject }) => subject.namespace))];
    const pods = (await Promise.all(namespaces.map((name) => kube.workloads.podsInNamespace(name, [])))).flat();
    const planner = new MovePlanner(operation, await kube.nodes(), await kube.storage.volumes(), pods);
    for (const group of groupByPods(volumes, pods)) {
        const result = await planner.plan(group);
        if (result !== undefined && "what" in result) {
            for (const { name } of group) plan.obstacles.set(name, result);
            continue;
        }
        if (result !== undefined) plan.moves.push(result);
        // A dry run has not checked the target's disk, so the run may choose another.
        const target = operation.isDryRun === true ? undefined : result?.target;
        plan.warnings.push(...group.flatMap((volume) => describeManagedVolume(volume, target)));
    }
    return { ...plan, sizes: planner.sizes };
}

/** Remembers what its earlier plans put on each Node. */
class MovePlanner {
    readonly sizes = new Map<string, number>();
    private readonly allocations = new Map<string, readonly Allocation[]>();

    constructor(
        private readonly operation: Subject,
        private readonly nodes: readonly NodeObject[],
        private readonly allVolumes: readonly PersistentVolume[],
        private pods: readonly WorkloadPod[],
    ) {}

    /** Undefined if a dry run finds no obstacle. */
    async plan(group: readonly VolumeEvidence[]): Promise<PlannedMove | Obstacle | undefined> {
        const { nodeName, inputs, handover, isDryRun = false } = this.operation;
        const users = this.pods.filter(
            (pod) => !hasFinished(pod) && group.some(({ claim }) => claimsOf(pod).includes(claim)),
        );
        const staying = users.find((pod) => staysOnNode(inputs.drain, pod));
        if (staying !== undefined)
            return { what: `${staying.name} is not evicted`, advice: 'Give that pod a rule with `pods: "evict"`.' };
        const volumes = await this.measure(group);
        if (typeof volumes === "string") return { what: volumes };
        // The successors have not joined yet.
        if (isDryRun && (handover?.kind ?? "replacement") === "replacement") return undefined;
        const reasons: string[] = [];
        for (const node of await this.candidatesFor(group)) {
            const reason =
                (await this.findMisfitOn(node, volumes, users)) ??
                (isDryRun ? undefined : await this.allocate(node, volumes));
            if (reason === undefined) {
                this.pods = this.pods.map((pod) => (users.includes(pod) ? { ...pod, nodeName: node.name } : pod));
                return { source: nodeName, target: node.name, volumes, claims: group.map(toReplicaClaim) };
            }
            reasons.push(`${node.name} ${reason}`);
        }
        // Nodes of another pool may join before a shrink.
        const isTransient = isDryRun && handover?.kind === "shrink";
        return { what: shortList(reasons, 3) || "no other Node remains", advice: NO_TARGET_ADVICE, isTransient };
    }

    /** Returns the volumes with their sizes, or why one cannot be copied. */
    private async measure(group: readonly VolumeEvidence[]): Promise<MovingVolume[] | string> {
        const { nodeName } = this.operation;
        const others = this.nodes.filter(({ name }) => name !== nodeName);
        const volumes: MovingVolume[] = [];
        for (const volume of group) {
            const { name, claim, claimUid, hostPath: path = "" } = volume;
            const facts = findVolumeObstacle(volume, others) ?? (await this.describe(nodeName, { path, claimUid }));
            if (typeof facts === "string") return facts;
            this.sizes.set(name, facts.usedBytes);
            volumes.push({ name, path, claimUid, claim: parseQualifiedName(claim), bytes: facts.usedBytes });
        }
        return volumes;
    }

    private async candidatesFor(group: readonly VolumeEvidence[]): Promise<NodeObject[]> {
        const { operation } = this;
        const remaining = remainingOf(operation, this.nodes);
        const records = await readMoveRecords(operation.cluster.kube);
        const replicaUids = group.flatMap(({ workload }) => workload?.pods ?? []).map(({ uid }) => uid);
        return rankTargets(remaining, {
            resumed: records.find(({ volumes }) => volumes.some(({ name }) => name === group[0]?.name))?.target,
            successors: takersAmong(operation, remaining).map(({ name }) => name),
            replicaNodes: this.pods.filter(({ uid }) => replicaUids.includes(uid)).map(({ nodeName }) => nodeName),
            volumes: this.allVolumes,
        });
    }

    private async findMisfitOn(
        node: NodeObject,
        volumes: readonly MovingVolume[],
        users: readonly WorkloadPod[],
    ): Promise<string | undefined> {
        const { workloads } = this.operation.cluster.kube;
        const [podsThere, allocatable] = await Promise.all([
            workloads.podsOn(node.name),
            workloads.allocatableOn(node.name),
        ]);
        const pods = [...new Map([...podsThere, ...this.pods].map((pod) => [pod.uid, pod])).values()];
        return (
            findMisfit(users, node, { nodes: this.nodes, pods, allocatable }) ??
            findVolumeConflict(volumes, users, node, this.allVolumes)
        );
    }

    /** Counts the volumes against the Node's free space, or returns why its host cannot hold them. */
    private async allocate({ name }: NodeObject, volumes: readonly MovingVolume[]): Promise<string | undefined> {
        const allocations = [...(this.allocations.get(name) ?? [])];
        for (const volume of volumes) {
            const directory = await this.describe(name, volume);
            if (typeof directory === "string") return `cannot hold it (${directory})`;
            allocations.push({ bytes: volume.bytes, directory });
        }
        const lack = findLackOfSpace(allocations);
        if (lack === undefined) this.allocations.set(name, allocations);
        return lack;
    }

    /** Returns the reason if the directory cannot take part in a move. */
    private async describe(nodeName: string, directory: VolumeDirectory): Promise<DirectoryFacts | string> {
        const { operation } = this;
        try {
            const host = await reachVolumes(operation, nodeName);
            const facts = await host.describe(
                directory,
                Deadline.afterSeconds(operation.inputs.timeouts.files, "timeouts.files"),
            );
            return (
                findDirectoryObstacle(directory.path, facts, nodeName === operation.nodeName ? "source" : "target") ??
                facts
            );
        } catch (error) {
            if (error instanceof MkeError) return reasonOf(error);
            throw error;
        }
    }
}
