import { optional } from "../basics/optional";
import { runAfterStart, runBeforeStop } from "../stages/hooks";
import { waitForDetach } from "../stages/node/volumes";
import { cordonNode, drainNode, type DrainConditions } from "../stages/node/drain-node";
import { applyEvictTaint } from "../stages/node/evict-taint";
import type { KubeletWatch } from "../stages/node/kubelet-watch";
import type { Machine, Operation } from "../stages/operation";
import { around, on, pipeline, Result, step, type Steps } from "./pipeline";
import type { DrainRecord } from "../model/workloads";
import { moveReplicas } from "../stages/workloads/keep-serving";
import { recordWorkloads } from "../stages/workloads/recovery";
import { returnAfterFailure } from "./return-to-service";

/** Counts the node against `pool.maxUnavailable` while the steps run (safety.md 21). */
export function whileUnavailable(operation: Operation, run: () => Promise<void>): Promise<void> {
    return operation.withPoolSlot(run);
}

export interface DrainOptions {
    /**
     * Steps before (`first`) and after (`last`) the drain. Both run while the drain slot is held (see `drainInSlot`),
     * so a node is not changed while it waits for a slot.
     */
    readonly first?: Steps<Operation>;
    readonly last?: Steps<Operation>;
    /** Receives the workloads whose recovery the caller will wait for. If omitted, no workloads are recorded. */
    readonly note?: Result<DrainRecord | undefined> | undefined;
    readonly watch?: KubeletWatch | undefined;
}

/**
 * Cordons and drains the Node while holding a slot, one of the `drain.concurrency` permits that limit parallel drains.
 */
export const drainInSlot = pipeline(({ inputs, held }: Operation, { first, last, note, watch }: DrainOptions) => {
    const conditions = new Result<DrainConditions>({ turn: held, watch });
    const inSlot = (operation: Operation, run: () => Promise<void>): Promise<void> =>
        operation.withDrainSlot((turn) => {
            conditions.value = { turn, watch };
            return run();
        });
    const evict = [
        (note ?? new Result<DrainRecord | undefined>(undefined)).from(recordWorkloads, note !== undefined),
        cordonNode,
        pipeline<Operation>(() => note?.value && step(moveReplicas, note.value, conditions)),
        [step(drainNode, conditions), step(waitForDetach, conditions), applyEvictTaint],
    ];
    return inputs.drain.enabled ? around(inSlot, [first, evict, last]) : first;
});

/**
 * Drains a node for an update, and returns it to service if the drain fails. The caller waits for the evicted workloads
 * after it has uncordoned the Node.
 */
export const drain = pipeline((operation: Operation) =>
    around<Operation>(
        (_, run) =>
            run().catch(async (error: unknown) => {
                throw await returnAfterFailure(operation, error, { stopped: undefined, isDrained: true });
            }),
        step(drainInSlot, { note: new Result<DrainRecord | undefined>(undefined) }),
    ),
);

/**
 * Runs `hooks.beforeStop`, then the steps that stop k0s. If either fails, the node may still be serving, so
 * `hooks.afterStart` runs to undo the effects of `beforeStop`.
 */
export function stoppingK0s<On>(host: Machine | undefined, steps: Steps<On>): Steps<On> {
    if (host === undefined) return steps;
    const undoOnFailure = (_: On, run: () => Promise<void>): Promise<void> =>
        run().catch(async (error: unknown) => {
            await optional(runAfterStart(host));
            throw error;
        });
    return around<On>(undoOnFailure, [on(host, runBeforeStop), steps]);
}
