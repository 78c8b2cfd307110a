/**
 * The steps that take a node out of service for an update or a removal.
 *
 * Pulumi changes nodes in parallel, so two semaphores limit the disruption. A permit is called a "slot". A drain slot
 * counts against `drain.concurrency`. A pool slot counts against a worker pool's `pool.maxUnavailable`.
 */
import { hasVolumeRule, ordersOf, treatmentOf } from "../decide/workloads/rules";
import type { DrainRecord } from "../model/workloads";
import type { PodFilter } from "../stages/node/drain-round";
import { waitForVolumeDetach } from "../stages/node/volumes";
import { cordonNode, drainNode, type DrainConditions } from "../stages/node/drain-node";
import { applyEvictTaint } from "../stages/node/evict-taint";
import { taintDepartingNodes } from "../stages/node/departing-taint";
import type { Operation } from "../stages/operation";
import { around, runSteps, pipeline, step, type Steps, titlesOf } from "./pipeline";
import { copyVolumes, verifyCopies } from "../stages/volumes/copy-volumes";
import { switchVolumes } from "../stages/volumes/switch-volumes";
import { awaitSynced } from "../stages/workloads/synced";
import { action } from "../stages/stage";
import { checkLossesOfUpdate } from "../stages/workloads/check-losses";
import { deleteClaims } from "../stages/workloads/recreate-claims";
import { moveReplicas } from "../stages/workloads/move-replicas";
import { recordWorkloads, waitForStartingPods, forgetSucceeded } from "../stages/workloads/record-workloads";
import { copyVolumesAhead, relocateReplicas } from "./relocate-replicas";
import { returnToServiceOnError } from "./return-to-service";
import { optionsOf } from "../model/defaults";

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
        const { handover, inputs, progress } = operation;
        if (awaitsWorkloads && handover) {
            await copyVolumesAhead(operation);
            await waitForStartingPods(operation);
        }
        const recorded = await recordWorkloads(operation, awaitsWorkloads);
        await awaitSynced(operation, recorded, { isBeforeDrain: true });
        const taintsOthers = handover
            ? recorded && handover.kind !== "delete-first"
            : awaitsWorkloads && optionsOf(inputs).taintsPendingNodes;
        if (taintsOthers) await taintDepartingNodes(operation);
        await cordonNode(operation);
        const drainRecord = await evictInOrder(operation, conditions, recorded);
        await waitForVolumeDetach(operation, conditions);
        // Before `drain.evictTaint`, which may remove the provisioner's pod.
        if (progress.claimsToRecreate?.length) await deleteClaims(operation, progress.claimsToRecreate, conditions);
        await applyEvictTaint(operation);
        progress.isDrained = true;
        return drainRecord;
    },
    (operation, conditions) => listDrainTitles(operation, conditions, { isRemoval: false }),
);

/** The stages of `evictPods` for a dry run, including those that the rules permit for a removal's volumes. */
export function listDrainTitles(
    operation: Operation,
    conditions: DrainConditions,
    { isRemoval }: { readonly isRemoval: boolean },
): string[] {
    const { drain } = operation.inputs;
    const move = { source: operation.nodeName, target: "", phase: "switching", volumes: [], claims: [] } as const;
    const moves = isRemoval && hasVolumeRule(drain, "move");
    return titlesOf(operation, [
        moves && step(copyVolumes, move),
        [step(recordWorkloads, false), cordonNode, step(drainNode, conditions)],
        moves && [step(verifyCopies, move), step(switchVolumes, move)],
        step(waitForVolumeDetach, conditions),
        isRemoval && hasVolumeRule(drain, "recreate", "discard") && step(deleteClaims, [], conditions),
        applyEvictTaint,
    ]);
}

/** Evicts the pods in groups of ascending `order`. Returns the record without the workloads that have finished. */
async function evictInOrder(
    operation: Operation,
    conditions: DrainConditions,
    recorded: DrainRecord | undefined,
): Promise<DrainRecord | undefined> {
    const { drain } = operation.inputs;
    let record = recorded;
    const onSucceeded = async (uids: readonly string[]): Promise<void> => {
        record &&= await forgetSucceeded(operation, record, uids);
    };
    for (const order of ordersOf(drain)) {
        const selects: PodFilter = (pod) => treatmentOf(drain, pod).order <= order;
        const group = { ...conditions, selects, onSucceeded };
        if (recorded) await relocateReplicas(operation, () => record ?? recorded, group, order);
        // If all Ready pods of a workload are on this Node, move a replica away first.
        if (record) await moveReplicas(operation, record, group);
        await drainNode(operation, group);
    }
    return record;
}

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
