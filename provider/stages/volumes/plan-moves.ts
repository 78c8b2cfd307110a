/** Before a drain, finds a Node for each volume that a rule moves. Nothing here writes, so that a dry run can use it. */
import { Deadline } from "../../basics/deadline";
import { adviceText, isFailure, reasonOf } from "../../basics/errors";
import { shortList } from "../../basics/text";
import { isWipedNode, rebuildAdvice } from "../../decide/dead-nodes/wiped-nodes";
import { mayGainTarget } from "../../decide/workloads/lack-of-target";
import type { Obstacle, VolumeEvidence } from "../../decide/workloads/losses";
import { describeManagedVolume } from "../../decide/workloads/move-reports";
import {
    findDirectoryObstacle,
    findRivals,
    findVolumeObstacle,
    groupByPods,
    rankTargets,
} from "../../decide/workloads/move-targets";
import { afterMoves, withoutReplaced } from "../../decide/workloads/placement";
import { staysOnNode } from "../../decide/workloads/rules";
import {
    type Allocation,
    describeMoveToRootDisk,
    findLackOfSpace,
    findWrongDisk,
} from "../../decide/workloads/target-disks";
import type { NodeObject } from "../../model/cluster";
import { findNodeByName } from "../../model/membership/node-lookup";
import { invitesWorkers } from "../../model/membership/worker-group";
import type { DirectoryFacts, MovingVolume, PlannedMove, VolumeDirectory } from "../../model/drains/volume-moves";
import { parseQualifiedName, type PersistentVolume, type WorkloadPod } from "../../model/drains/workloads";
import { remainingOf, takersAmong } from "../workloads/leaving-nodes";
import type { Subject } from "../workloads/refuse-losses";
import { toReplicaClaim } from "../workloads/volume-evidence";
import { reachVolumes, readSteadyNodes } from "./hosts";
import { readMoveRecords } from "./move-records";
import { nodePodsReader } from "../workloads/fit-reader";
import { NO_TARGET_ADVICE, readNamespacePods, readTargetMisfit, usersOf } from "./pod-fit";
import { RIVAL_ADVICE } from "./rival-volumes";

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
    const nodes = await readSteadyNodes(operation);
    const namespaces = volumes.map(({ subject }) => subject.namespace);
    const pods = await readNamespacePods(operation, namespaces);
    const planner = new MovePlanner(operation, nodes, await kube.storage.volumes(), withoutReplaced(pods));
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
    return { ...plan, sizes: planner.sizes, warnings: [...plan.warnings, ...planner.diskWarnings] };
}

interface MeasuredVolume {
    readonly volume: MovingVolume;
    readonly source: DirectoryFacts;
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

    get diskWarnings(): string[] {
        return [...this.allocations].flatMap(([name, all]) => all.flatMap((one) => describeMoveToRootDisk(one, name)));
    }

    /** Undefined if a dry run finds no obstacle. */
    async plan(group: readonly VolumeEvidence[]): Promise<PlannedMove | Obstacle | undefined> {
        const { nodeName, inputs, handover, isDryRun = false } = this.operation;
        const claims = group.map(({ claim }) => claim);
        const users = usersOf(claims, this.pods);
        const staying = users.find((pod) => staysOnNode(inputs.drain, pod));
        if (staying !== undefined) return { what: `${staying.name} is not evicted`, stayingPod: staying };
        const measured = await this.measure(group);
        if (typeof measured === "string") return { what: measured };
        const volumes = measured.map(({ volume }) => volume);
        // The successors have not joined yet.
        if (isDryRun && (handover?.kind ?? "replacement") === "replacement") return undefined;
        const reasons: string[] = [];
        const podsOn = nodePodsReader(this.operation.cluster.kube);
        const candidates = await this.candidatesFor(group, users);
        const around = { nodes: this.nodes, pods: this.pods, volumes: this.allVolumes };
        for (const node of candidates) {
            const reason =
                (await readTargetMisfit(this.operation, { volumes, users }, node, around, podsOn)) ??
                (isDryRun ? undefined : await this.allocate(node, measured));
            if (reason === undefined) {
                const move = { source: nodeName, target: node.name, volumes, users, claims: group.map(toReplicaClaim) };
                this.pods = afterMoves(this.pods, [move]);
                return move;
            }
            reasons.push(`${node.name} ${reason}`);
        }
        // Nodes of another pool may join before a shrink.
        const isTransient = isDryRun && handover?.kind === "shrink";
        const isOffered = candidates.some((node) =>
            findRivals(volumes, node, this.allVolumes).some(({ isDiscovered }) => isDiscovered),
        );
        const { clusterFacts } = this.operation;
        const wipedNodes = candidates.filter((node) => isWipedNode(node, clusterFacts)).map(({ name }) => name);
        const advice = adviceText([
            isOffered ? RIVAL_ADVICE : undefined,
            wipedNodes.length > 0 ? rebuildAdvice(clusterFacts) : NO_TARGET_ADVICE,
        ]);
        const outlastsRun = isTransient && !(await this.mayGainTarget(users, candidates));
        const what = shortList(reasons, 3) || "no other Node remains";
        return { what, advice, isTransient, outlastsRun, wipedNodes };
    }

    /** A worker may also join by itself, with a token. */
    private async mayGainTarget(users: readonly WorkloadPod[], candidates: readonly NodeObject[]): Promise<boolean> {
        const { cluster, clusterFacts, departures } = this.operation;
        if (mayGainTarget(users, candidates, clusterFacts, departures())) return true;
        return (await cluster.kube.workerTokens()).some((token) => invitesWorkers(token, cluster.kube.now()));
    }

    /** Returns the volumes with their sizes, or why one cannot be copied. */
    private async measure(group: readonly VolumeEvidence[]): Promise<MeasuredVolume[] | string> {
        const { nodeName } = this.operation;
        const others = this.nodes.filter(({ name }) => name !== nodeName);
        const volumes: MeasuredVolume[] = [];
        for (const volume of group) {
            const { name, claim, claimUid, hostPath: path = "" } = volume;
            const facts = findVolumeObstacle(volume, others) ?? (await this.describe(nodeName, { path, claimUid }));
            if (typeof facts === "string") return facts;
            const bytes = facts.bytes.used;
            this.sizes.set(name, bytes);
            volumes.push({ volume: { name, path, claimUid, claim: parseQualifiedName(claim), bytes }, source: facts });
        }
        return volumes;
    }

    private async candidatesFor(
        group: readonly VolumeEvidence[],
        users: readonly WorkloadPod[],
    ): Promise<NodeObject[]> {
        const { operation } = this;
        const remaining = remainingOf(operation, this.nodes);
        const records = await readMoveRecords(operation.cluster.kube);
        const replicaUids = group.flatMap(({ workload }) => workload?.pods ?? []).map(({ uid }) => uid);
        return rankTargets(remaining, {
            resumed: records.find(({ volumes }) => volumes.some(({ name }) => name === group[0]?.name))?.target,
            successors: takersAmong(operation, remaining).map(({ name }) => name),
            replicaNodes: this.pods
                .filter((pod) => replicaUids.includes(pod.uid) && !users.includes(pod))
                .flatMap(({ nodeName = "" }) => findNodeByName(this.nodes, nodeName) ?? []),
            pods: users,
            source: findNodeByName(this.nodes, operation.nodeName),
            volumes: this.allVolumes,
        });
    }

    /** Counts the volumes against the Node's free space, or returns why its host cannot hold them. */
    private async allocate({ name }: NodeObject, volumes: readonly MeasuredVolume[]): Promise<string | undefined> {
        const allocations = [...(this.allocations.get(name) ?? [])];
        for (const { volume, source } of volumes) {
            const target = await this.describe(name, volume);
            if (typeof target === "string") return `cannot hold it (${target})`;
            const allocation = { path: volume.path, source, target };
            const problem = findWrongDisk(allocation);
            if (problem !== undefined) return `cannot hold it (${problem})`;
            allocations.push(allocation);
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
            if (isFailure(error)) return reasonOf(error);
            throw error;
        }
    }
}
