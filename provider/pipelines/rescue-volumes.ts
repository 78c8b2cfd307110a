/**
 * Moves the volumes of a broken node whose host is still reachable. Its kubelet cannot stop the pods, so this runs once k0s
 * has been stopped, and before the Node is deleted:
 *
 * copy → stop the containers → delete their pods → copy the changes and verify → switch the volumes → the pods start
 */
import { formatMessage } from "../basics/message";
import { isCancelled } from "../basics/cancel-scope";
import { isFailure, reasonOf, recover } from "../basics/errors";
import { settleEffects } from "../effects";
import type { NodeObject } from "../model/cluster";
import type { MoveRecord } from "../model/drains/volume-moves";
import { cordonNode, type DrainConditions } from "../stages/node/drain-node";
import { fencePods } from "../stages/node/fence-pods";
import type { HostOperation } from "../stages/operation";
import { finishMove } from "../stages/volumes/settle-moves";
import { awaitMovedPods } from "../stages/volumes/switch-volumes";
import { planVolumes } from "../stages/workloads/check-losses";
import { overrideAdvice, rescuePolicyOf } from "../stages/workloads/overrides";
import { plannedMovesOf, recordWorkloads } from "../stages/workloads/record-workloads";
import { copyVolumesAhead, switchToCopies } from "./relocate-replicas";
import { blameLostTargets } from "../stages/volumes/lost-targets";

export async function rescueVolumes(operation: HostOperation, node: NodeObject): Promise<void> {
    const policy = rescuePolicyOf(operation);
    if (policy === undefined || plannedMovesOf(operation).length === 0) return;
    try {
        const records = await operation.withDrainSlot((drainSlot) => moveAll(operation, node, { drainSlot }), 1);
        // Outside the slot, because an ordered StatefulSet may first need the volume on another broken node.
        for (const record of records) await awaitPods(operation, record);
    } catch (error) {
        if (!isFailure(error)) throw error;
        await operation.heldLock.assertHeld();
        await settleEffects(operation, "rescue-failed");
        if (policy.protection === "none" && !isCancelled()) {
            operation.log.warn(
                formatMessage({
                    what: "the removal strands the volumes that have not moved",
                    evidence: [reasonOf(error), error.diagnosis.evidence],
                }),
            );
            return;
        }
        // The revert of a replacement is a create, which adopts only a running node.
        const needsStart = operation.kind === "worker" && policy.kind === "replacement";
        const revertAdvice = needsStart ? "\nBefore you revert the change, run `k0s start` on the host." : "";
        const advised = error.withAddedAdvice(
            `The host is not erased, and the next run continues the move.${revertAdvice}\n${overrideAdvice(operation, "Only if the data is no longer needed")}`,
        );
        throw await blameLostTargets(operation, advised);
    }
    // Refuses if a target has failed since the switch.
    await planVolumes(operation, node);
}

/** Returns the moves for which a workload will create a pod. */
async function moveAll(operation: HostOperation, node: NodeObject, conditions: DrainConditions): Promise<MoveRecord[]> {
    // Other removals may have used the targets' space while this one waited for the slot.
    await planVolumes(operation, node);
    const moves = plannedMovesOf(operation);
    // Once the pods are deleted, a retry finds their labels only in this record.
    await recordWorkloads(operation, true);
    await cordonNode(operation);
    await copyVolumesAhead(operation);
    await fencePods(operation, moves);
    const awaited: MoveRecord[] = [];
    for (const move of moves) {
        const record = await switchToCopies(operation, move, conditions);
        await finishMove(operation, record);
        if (move.claims.some(({ workload }) => workload !== undefined)) awaited.push(record);
        (operation.progress.unreportedMoves ??= []).push({ ...move, evictedAt: undefined });
    }
    return awaited;
}

/** The pod did not serve before, and cannot return to the broken node, so its volume stays on the target in any case. */
async function awaitPods(operation: HostOperation, move: MoveRecord): Promise<void> {
    await recover(awaitMovedPods(operation, move), ["timeout"], (error) => {
        operation.log.warn(
            formatMessage({
                what: `the data is on ${move.target}, but its pod has not started`,
                evidence: reasonOf(error),
            }),
        );
    });
}
