/**
 * The steps that take a node out of service for an update or a removal.
 *
 * Pulumi changes nodes in parallel, so two semaphores limit the disruption. A permit is called a "slot". A drain slot
 * counts against `drain.concurrency`. A pool slot counts against a worker pool's `pool.maxUnavailable`.
 */
import { waitForVolumeDetach } from "../stages/node/volumes";
import { cordonNode, drainNode, type DrainConditions } from "../stages/node/drain-node";
import { applyEvictTaint } from "../stages/node/evict-taint";
import { taintDepartingNodes } from "../stages/node/departing-taint";
import type { Operation } from "../stages/operation";
import { around, runSteps, pipeline, step, type Steps, titlesOf } from "./pipeline";
import { action } from "../stages/stage";
import { checkLossesOfUpdate } from "../stages/workloads/check-losses";
import { deleteClaims } from "../stages/workloads/recreate-claims";
import { moveReplicas } from "../stages/workloads/move-replicas";
import { recordWorkloads, waitForStartingPods } from "../stages/workloads/record-workloads";
import { returnToServiceOnError } from "./return-to-service";

/** Waits for a pool slot, and holds the slot until `run` has finished (safety.md 21). */
export function holdPoolSlot(operation: Operation, run: () => Promise<void>): Promise<void> {
    return operation.withPoolSlot(run);
}

/**
 * Cordons the Node and evicts its pods. With `awaitsWorkloads`, first saves the Node's workloads in the cluster, and
 * returns that "drain record" so that the caller can wait for their recovery.
 */
export const evictPods = action(
    async (operation: Operation, conditions: DrainConditions, awaitsWorkloads: boolean) => {
        const { handover, progress } = operation;
        if (awaitsWorkloads && handover) await waitForStartingPods(operation);
        const drainRecord = await recordWorkloads(operation, awaitsWorkloads);
        if (drainRecord && handover && handover.kind !== "delete-first") await taintDepartingNodes(operation);
        await cordonNode(operation);
        // If all Ready pods of a workload are on this Node, move a replica away first.
        if (drainRecord) await moveReplicas(operation, drainRecord, conditions);
        await drainNode(operation, conditions);
        await waitForVolumeDetach(operation, conditions);
        // Before `drain.evictTaint`, which may remove the provisioner's pod.
        if (progress.claimsToRecreate?.length) await deleteClaims(operation, progress.claimsToRecreate, conditions);
        await applyEvictTaint(operation);
        progress.isDrained = true;
        return drainRecord;
    },
    (operation, conditions) =>
        titlesOf(operation, [
            [step(recordWorkloads, false), cordonNode],
            [step(drainNode, conditions), step(waitForVolumeDetach, conditions), applyEvictTaint],
        ]),
);

/** Drains the Node while holding a drain slot, unless `drain.enabled` is false. */
export const drainInSlot = pipeline(({ inputs, heldLock }: Operation, { isUpdate }: { readonly isUpdate: boolean }) => {
    const steps = (drainSlot: DrainConditions["drainSlot"]): Steps<Operation> => [
        isUpdate && checkLossesOfUpdate,
        step(evictPods, { drainSlot }, isUpdate),
    ];
    const drain = action(
        (operation: Operation) => operation.withDrainSlot((drainSlot) => runSteps(operation, steps(drainSlot))),
        (operation) => titlesOf(operation, steps(heldLock)),
    );
    return inputs.drain.enabled && drain;
});

/**
 * Drains a node for an update, and returns it to service if the drain fails. The caller waits for the evicted workloads
 * after it has uncordoned the Node.
 */
export const drainForUpdate = pipeline((operation: Operation) =>
    around<Operation>(
        (_, run) =>
            run().catch(async (error: unknown) => {
                throw await returnToServiceOnError(operation, error, { stoppedHost: undefined, isDrained: true });
            }),
        step(drainInSlot, { isUpdate: true }),
    ),
);
