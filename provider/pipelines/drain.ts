/**
 * The steps that take a node out of service for an update or a removal.
 *
 * Pulumi changes nodes in parallel, so two semaphores limit the disruption. A permit is called a "slot". A drain slot
 * counts against `drain.concurrency`. A pool slot counts against a worker pool's `pool.maxUnavailable`.
 */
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

/** Waits for a pool slot, and holds the slot until `run` has finished (safety.md 21). */
export function holdPoolSlot(operation: Operation, run: () => Promise<void>): Promise<void> {
    return operation.withPoolSlot(run);
}

export interface DrainOptions {
    /** Runs once the drain slot is acquired, so that these steps do not change a node that is still waiting. */
    readonly beforeDrain?: Steps<Operation>;
    /** Runs after the drain, before the drain slot is released. */
    readonly afterDrain?: Steps<Operation>;
    /**
     * If set, the Node's workloads are listed before the drain, so that the caller can wait for their recovery. The
     * list (the "drain record") is saved in the cluster and in this `StepResult`.
     */
    readonly drainRecord?: StepResult<DrainRecord | undefined> | undefined;
    /** If set, the drain ends when the kubelet stops. */
    readonly watch?: KubeletWatch | undefined;
}

/** Cordons and drains the Node while holding a drain slot. If `drain.enabled` is false, runs only `beforeDrain`. */
export const drainInSlot = pipeline(
    ({ inputs, heldLock }: Operation, { beforeDrain, afterDrain, drainRecord, watch }: DrainOptions) => {
        // Passes the slot's lock to the eviction steps, which stop if that lock is lost. The operation's own lock
        // (`heldLock`) is only a placeholder until `holdDrainSlot` has acquired the slot.
        const slotAndWatch = new StepResult<DrainConditions>({ drainSlot: heldLock, watch });
        const holdDrainSlot = (operation: Operation, run: () => Promise<void>): Promise<void> =>
            operation.withDrainSlot((slotLock) => {
                slotAndWatch.value = { drainSlot: slotLock, watch };
                return run();
            });
        const evictionSteps = [
            // Store the result of `recordWorkloads` in `drainRecord`. The boolean is that step's `shouldRecord`
            // argument: without a `drainRecord`, the step does nothing and its result is discarded.
            (drainRecord ?? new StepResult<DrainRecord | undefined>(undefined)).captureFrom(
                recordWorkloads,
                drainRecord !== undefined,
            ),
            cordonNode,
            // If all Ready pods of a workload are on this Node, move a replica away first. The nested `pipeline` delays
            // reading `drainRecord.value` until `recordWorkloads` has run.
            pipeline<Operation>(() => drainRecord?.value && step(moveReplicas, drainRecord.value, slotAndWatch)),
            [step(drainNode, slotAndWatch), step(waitForVolumeDetach, slotAndWatch), applyEvictTaint],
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
        // Passing a `drainRecord` makes the drain save the list of workloads in the cluster, for the caller's wait.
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
