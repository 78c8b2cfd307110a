import { bestEffort } from "../basics/best-effort";
import { runAfterStart, runBeforeStop } from "../stages/hooks";
import { waitForVolumeDetach } from "../stages/node/volumes";
import { cordonNode, drainNode, type DrainConditions } from "../stages/node/drain-node";
import { applyEvictTaint } from "../stages/node/evict-taint";
import type { KubeletWatch } from "../stages/node/kubelet-watch";
import type { HostContext, Operation } from "../stages/operation";
import { around, runOn, pipeline, StepResult, step, type Steps } from "./pipeline";
import type { DrainRecord } from "../model/workloads";
import { moveReplicas } from "../stages/workloads/move-replicas";
import { recordWorkloads } from "../stages/workloads/recovery";
import { returnToServiceOnError } from "./return-to-service";

/** Counts the node against `pool.maxUnavailable` while the steps run (safety.md 21). */
export function holdPoolSlot(operation: Operation, run: () => Promise<void>): Promise<void> {
    return operation.withPoolSlot(run);
}

export interface DrainOptions {
    /**
     * `beforeDrain` and `afterDrain` run while the drain slot is held (see `drainInSlot`), so a node is not changed
     * while it waits for a slot.
     */
    readonly beforeDrain?: Steps<Operation>;
    readonly afterDrain?: Steps<Operation>;
    /** Receives the workloads whose recovery the caller will wait for. If omitted, no workloads are recorded. */
    readonly drainRecord?: StepResult<DrainRecord | undefined> | undefined;
    readonly watch?: KubeletWatch | undefined;
}

/**
 * Cordons and drains the Node while holding a slot, one of the `drain.concurrency` permits that limit parallel drains.
 */
export const drainInSlot = pipeline(
    ({ inputs, heldLock }: Operation, { beforeDrain, afterDrain, drainRecord, watch }: DrainOptions) => {
        const conditions = new StepResult<DrainConditions>({ drainSlot: heldLock, watch });
        const holdDrainSlot = (operation: Operation, run: () => Promise<void>): Promise<void> =>
            operation.withDrainSlot((slotLock) => {
                conditions.value = { drainSlot: slotLock, watch };
                return run();
            });
        const evictionSteps = [
            (drainRecord ?? new StepResult<DrainRecord | undefined>(undefined)).captureFrom(
                recordWorkloads,
                drainRecord !== undefined,
            ),
            cordonNode,
            pipeline<Operation>(() => drainRecord?.value && step(moveReplicas, drainRecord.value, conditions)),
            [step(drainNode, conditions), step(waitForVolumeDetach, conditions), applyEvictTaint],
        ];
        return inputs.drain.enabled ? around(holdDrainSlot, [beforeDrain, evictionSteps, afterDrain]) : beforeDrain;
    },
);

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
        step(drainInSlot, { drainRecord: new StepResult<DrainRecord | undefined>(undefined) }),
    ),
);

/**
 * Runs `hooks.beforeStop`, then the steps that stop k0s. If either fails, the node may still be serving, so
 * `hooks.afterStart` runs to undo the effects of `beforeStop`.
 */
export function withStopHooks<Subject>(host: HostContext | undefined, steps: Steps<Subject>): Steps<Subject> {
    if (host === undefined) return steps;
    const undoOnFailure = (_: Subject, run: () => Promise<void>): Promise<void> =>
        run().catch(async (error: unknown) => {
            await bestEffort(runAfterStart(host));
            throw error;
        });
    return around<Subject>(undoOnFailure, [runOn(host, runBeforeStop), steps]);
}
