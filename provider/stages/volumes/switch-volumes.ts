/** Makes verified copies the volumes of their claims. After a failure, settle-moves.ts decides which copy stays. */
import type { Deadline } from "../../basics/deadline";
import { type MkeError, RefusedError } from "../../basics/errors";
import { afterMoves, withoutReplaced } from "../../decide/workloads/placement";
import { causeOf, describePod } from "../../decide/workloads/recovery";
import { toManifest, toMovedVolume } from "../../decide/workloads/storage-manifests";
import type { NodeObject } from "../../model/cluster";
import { findNodeByName } from "../../model/membership/node-lookup";
import { redactToSingleLine } from "../../model/options/secrets";
import type { MoveRecord, PlannedMove, SavedVolume } from "../../model/drains/volume-moves";
import { hasFinished, qualifiedName, type WorkloadPod } from "../../model/drains/workloads";
import type { Operation } from "../operation";
import { loggedStage, stage, stageValue } from "../stage";
import { timeoutAdvice, blockedMoveAdvice } from "../workloads/overrides";
import { plannedMovesOf } from "../workloads/record-workloads";
import { runPass } from "./copy-volumes";
import { VOLUME_SECONDS, readSteadyNodes } from "./hosts";
import { describeClaims, type Move, writeMoveRecord } from "./move-records";
import { NO_TARGET_ADVICE, readMisfit, readNamespacePods, readTargetMisfit, usersOf } from "./pod-fit";
import { requireNoRivals } from "./rival-volumes";
import { deleteVolumeObjects, pointVolumesAt, readUsers, readUsersOn } from "./volume-objects";
import { type PodPollResult, waitForDrainedPods } from "../workloads/slow-starts";

const SWITCH_STAGE = "switching volumes";
const START_STAGE = "waiting for the moved pods";

function refusal({ inputs }: Operation, what: string): RefusedError {
    return new RefusedError({ stage: SWITCH_STAGE, host: inputs.host, what, concern: "workloads" });
}

/** Saves the PersistentVolumes as they are now. */
export const recordMove = stage(
    "recording a move",
    ({ timeouts }) => timeouts.api,
    async (operation: Operation, move: PlannedMove, phase: MoveRecord["phase"]) => {
        const { kube } = operation.cluster;
        const nodes = await readSteadyNodes(operation, move.target);
        const [source, target] = [move.source, move.target].map((name) => findNodeByName(nodes, name));
        const unfit = (reason: string): MkeError =>
            refusal(
                operation,
                `Node ${move.target} can no longer take ${describeClaims(move)}: ${reason}`,
            ).withAddedAdvice(NO_TARGET_ADVICE);
        if (source === undefined || target === undefined)
            throw unfit(`${source ? move.target : move.source} was deleted`);
        await requireNoRivals(operation, [move], SWITCH_STAGE);
        const misfit = await recheckTarget(operation, move, target, nodes);
        if (misfit !== undefined) throw unfit(`it ${misfit}`);
        const volumes: SavedVolume[] = [];
        for (const volume of move.volumes) {
            const [current, claim] = await Promise.all([
                kube.storage.volume(volume.name),
                kube.storage.claim(volume.claim),
            ]);
            if (current?.hostPath !== volume.path || claim?.uid !== volume.claimUid || claim.isDisposable)
                throw refusal(operation, `volume ${volume.name} or its claim was deleted during the move`);
            const manifest = toManifest(current.raw);
            volumes.push({
                ...volume,
                source: manifest,
                target: toMovedVolume(manifest, current, { source, target, nodes }),
            });
        }
        const record: MoveRecord = { source: move.source, target: move.target, phase, volumes };
        await writeMoveRecord(kube, record);
        return stageValue(record);
    },
    { retriesApi: true },
);

/** Repeats the plan's check on fresh facts. As in the plan, the moves that were planned earlier count as done. */
async function recheckTarget(
    operation: Operation,
    move: PlannedMove,
    target: NodeObject,
    nodes: readonly NodeObject[],
): Promise<string | undefined> {
    const planned = plannedMovesOf(operation);
    const earlier = planned.slice(0, Math.max(planned.indexOf(move), 0));
    const namespaces = [...earlier, move].flatMap(({ claims }) => claims.map(({ namespace }) => namespace));
    const pods = afterMoves(withoutReplaced(await readNamespacePods(operation, namespaces)), earlier);
    const current = usersOf(move.claims.map(qualifiedName), pods);
    // An evicted pod may not have been created again yet.
    const users = current.length > 0 ? current : move.users;
    const volumes = await operation.cluster.kube.storage.volumes();
    return readTargetMisfit(operation, { ...move, users }, target, { nodes, pods, volumes });
}

export async function requireUnused(operation: Operation, record: MoveRecord): Promise<void> {
    const [user] = await readUsersOn(operation, record, "source");
    if (user === undefined) return;
    const advice = `${blockedMoveAdvice(operation)}\nThe pod must not tolerate the cordon.`;
    throw refusal(
        operation,
        `${user.name} still uses ${describeClaims(record)} on Node ${record.source}`,
    ).withAddedAdvice(advice);
}

export const switchVolumes = loggedStage(
    SWITCH_STAGE,
    VOLUME_SECONDS,
    async (operation: Operation, record: MoveRecord, deadline: Deadline) => {
        await deleteVolumeObjects(operation, record.volumes);
        // Until now, a pod could have returned to the source, for example after an uncordon.
        await requireUnused(operation, record);
        await runPass(operation, record, "confirm", deadline);
        await pointVolumesAt(operation, record, "target");
        return `${describeClaims(record)} now on ${record.target}`;
    },
);

/** Waits until a pod has started on the copies, or can start only once the old Node is deleted. */
export const awaitMovedPods = stage(
    START_STAGE,
    ({ drain }) => drain.timeout,
    (operation: Operation, record: MoveRecord, deadline: Deadline) => {
        const { inputs } = operation;
        const poll = async (): Promise<PodPollResult<undefined>> => {
            const users = await readUsers(operation, record);
            if (users.some((user) => user.nodeName === record.target && user.hasStarted)) return { done: undefined };
            for (const user of users)
                if (await awaitsOnlyNodeDeletion(operation, user, record)) return { done: undefined };
            const pod = users.find((user) => !hasFinished(user)) ?? users.find((user) => user.awaitsFinalizers);
            return {
                awaitedPods: () => users,
                pendingReason: pod
                    ? redactToSingleLine(describePod(pod), inputs)
                    : `no pod uses ${describeClaims(record)}`,
            };
        };
        const advice = `Fix what keeps the pod from starting on ${record.target}, or ${timeoutAdvice(operation)}.`;
        return waitForDrainedPods(operation, { stage: START_STAGE, deadline, advice }, poll);
    },
);

/** The source is erased before such a pod starts, so the scheduler's message alone is not enough. */
async function awaitsOnlyNodeDeletion(operation: Operation, pod: WorkloadPod, record: Move): Promise<boolean> {
    if (pod.state !== "unschedulable" || pod.spreadKeys.length === 0) return false;
    const { kube } = operation.cluster;
    const nodes = await kube.nodes();
    const target = findNodeByName(nodes, record.target);
    if (target === undefined || causeOf(pod, { nodeName: record.source, nodes, lostClaims: [] }) !== "spread")
        return false;
    const pods = afterMoves(await kube.workloads.podsInNamespace(pod.namespace, []), plannedMovesOf(operation));
    return (await readMisfit(operation, [pod], target, { nodes, pods })) === undefined;
}
