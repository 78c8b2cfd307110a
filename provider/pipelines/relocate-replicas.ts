/**
 * Takes pods with local volumes off a leaving Node one at a time, ahead of the other evictions:
 *
 * move:     copy while the pod runs → evict → copy the changes and verify → switch the volume → the pod starts
 * deletion: evict → delete the claims
 *
 * A claim is deleted this early only if its application has another replica on the Node. The rest follow the drain.
 */
import { byOrdinal } from "../decide/workloads/recovery";
import { belongsTo } from "../decide/workloads/replicas";
import { treatmentOf, hasVolumeRule } from "../decide/workloads/rules";
import type { PodObject } from "../adapters/kube";
import type { MoveRecord, PlannedMove } from "../model/drains/volume-moves";
import type { DrainRecord, ReplicaClaim } from "../model/drains/workloads";
import { findBlockingBudgets } from "../decide/workloads/budgets";
import { type DrainConditions, drainNode } from "../stages/node/drain-node";
import type { Operation } from "../stages/operation";
import { action } from "../stages/stage";
import { copyVolumes, verifyCopies } from "../stages/volumes/copy-volumes";
import { recordNameOf, readMoveRecords } from "../stages/volumes/move-records";
import { discardCopy, finishMove } from "../stages/volumes/settle-moves";
import { awaitMovedPods, recordMove, requireUnused, switchVolumes } from "../stages/volumes/switch-volumes";
import { awaitReplicas } from "../stages/workloads/await-replicas";
import { plannedMovesOf } from "../stages/workloads/record-workloads";
import { deleteClaims } from "../stages/workloads/recreate-claims";
import { awaitSynced } from "../stages/workloads/synced";

/** The claims of one pod. Without a `move`, they are deleted. */
interface Replica {
    readonly claims: readonly ReplicaClaim[];
    readonly move?: PlannedMove;
}

/** For a dry run, which lists the stages of a move if a rule permits one. */
export const ANY_MOVE = { source: "", target: "", phase: "switching", volumes: [], claims: [], users: [] } as const;

/** Copies the volumes before the drain. Deletes the copies of an earlier attempt that this one does not continue. */
export const copyVolumesAhead = action(
    async (operation: Operation) => {
        const moves = plannedMovesOf(operation);
        for (const record of await readMoveRecords(operation.cluster.kube))
            if (
                record.source === operation.nodeName &&
                record.phase === "copying" &&
                !moves.map(recordNameOf).includes(recordNameOf(record))
            )
                await discardCopy(operation, record);
        for (const move of moves) {
            await recordMove(operation, move, "copying");
            await copyVolumes(operation, move);
        }
    },
    (operation) => (hasVolumeRule(operation.inputs.drain, "move") ? copyVolumes.titles(operation, ANY_MOVE) : []),
);

/** Relocates the replicas whose rules have this `order`. `currentRecord` reflects the pods that have finished meanwhile. */
export async function relocateReplicas(
    operation: Operation,
    currentRecord: () => DrainRecord,
    conditions: DrainConditions,
    order: number,
): Promise<void> {
    const orderOf = ({ claims }: Replica): number =>
        Math.max(...claims.map((claim) => treatmentOf(operation.inputs.drain, claim).order));
    const pending = new Set(listReplicas(operation, currentRecord()).filter((replica) => orderOf(replica) === order));
    for (let next = await pickNext(operation, pending); next !== undefined; next = await pickNext(operation, pending)) {
        const { replica, isServing } = next;
        pending.delete(replica);
        const neighbours = neighboursOf(replica, currentRecord());
        if (isServing && neighbours.length > 0) {
            await awaitReplicas(operation, currentRecord(), neighbours);
            await awaitSynced(operation, currentRecord());
        }
        // The copy may have taken hours, so check the claim and the target again while the pod still runs.
        const copying = replica.move && (await recordMove(operation, replica.move, "copying"));
        const evictedAt = await evict(operation, replica, conditions);
        if (copying) await requireUnused(operation, copying);
        if (replica.move) await completeMove(operation, replica.move, currentRecord(), conditions);
        else await deleteClaims(operation, replica.claims, conditions);
        if (replica.move)
            (operation.progress.unreportedMoves ??= []).push({
                ...replica.move,
                evictedAt: isServing ? evictedAt : undefined,
            });
    }
}

/** Returns when a pod was last seen before its eviction, which a disruption budget may delay. */
async function evict(operation: Operation, replica: Replica, conditions: DrainConditions): Promise<number> {
    const { kube } = operation.cluster;
    let evictedAt = kube.now();
    const selects = (pod: Pick<PodObject, "namespace"> & Partial<PodObject>): boolean => {
        if (uses(pod, replica) && pod.deleting !== true) evictedAt = kube.now();
        return uses(pod, replica);
    };
    await drainNode(operation, { ...conditions, selects });
    return evictedAt;
}

/** The pods must have stopped. */
export const switchToCopies = action(
    async (operation: Operation, move: PlannedMove, { drainSlot }: DrainConditions): Promise<MoveRecord> => {
        await verifyCopies(operation, move);
        await drainSlot.assertHeld();
        const record = await recordMove(operation, move, "switching");
        await switchVolumes(operation, record);
        return record;
    },
    (operation) => [verifyCopies, switchVolumes].flatMap(({ titles }) => titles(operation, ANY_MOVE)),
);

async function completeMove(
    operation: Operation,
    move: PlannedMove,
    drainRecord: DrainRecord,
    conditions: DrainConditions,
): Promise<void> {
    const record = await switchToCopies(operation, move, conditions);
    if (move.claims.some((claim) => belongsTo(drainRecord.workloads, claim))) await awaitMovedPods(operation, record);
    await finishMove(operation, record);
    // Any other removal waits for all its workloads before it erases the node.
    if (operation.handover?.kind === "delete-first") await awaitReplicas(operation, drainRecord, move.claims);
}

function listReplicas(operation: Operation, record: DrainRecord): Replica[] {
    const toRecreate = operation.progress.volumePlan?.claimsToRecreate ?? [];
    const deletions = Map.groupBy(toRecreate, (claim) => `${claim.namespace}/${claim.podName}`);
    const replicas: Replica[] = [
        ...plannedMovesOf(operation).map((move) => ({ claims: move.claims, move })),
        ...[...deletions.values()]
            .map((claims) => ({ claims }))
            .filter((replica) => neighboursOf(replica, record).length > 0),
    ];
    return replicas.sort((a, b) =>
        byOrdinal({ name: a.claims[0]?.podName ?? "" }, { name: b.claims[0]?.podName ?? "" }),
    );
}

/** The claims of the application's other replicas that are on this Node, or were in an earlier attempt. */
function neighboursOf({ claims }: Replica, { claimsToRecreate = [], movedClaims = [] }: DrainRecord): ReplicaClaim[] {
    return [...claimsToRecreate, ...movedClaims].filter(
        (other) =>
            other.application !== undefined &&
            claims.some(({ application }) => application === other.application) &&
            claims.every(({ podName }) => podName !== other.podName),
    );
}

/** A replica that is already down goes first. One that a budget holds, such as a database's primary, goes last. */
async function pickNext(
    { cluster: { kube }, nodeName }: Operation,
    replicas: ReadonlySet<Replica>,
): Promise<{ replica: Replica; isServing: boolean } | undefined> {
    if (replicas.size === 0) return undefined;
    const [pods, budgets] = await Promise.all([kube.podsOn(nodeName), kube.disruptionBudgets()]);
    const choices = [...replicas].map((replica) => {
        const serving = pods.filter((pod) => pod.ready && !pod.deleting && uses(pod, replica));
        return { replica, isServing: serving.length > 0, isHeld: findBlockingBudgets(serving, budgets).length > 0 };
    });
    return choices.find(({ isServing }) => !isServing) ?? choices.find(({ isHeld }) => !isHeld) ?? choices[0];
}

function uses(pod: Pick<PodObject, "namespace" | "claims">, { claims }: Replica): boolean {
    return claims.some(({ namespace, name }) => namespace === pod.namespace && pod.claims?.includes(name));
}
