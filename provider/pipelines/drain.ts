import { optional } from "../basics/optional";
import { runAfterStart, runBeforeStop } from "../stages/hooks";
import { waitForDetach } from "../stages/node/volumes";
import { MkeError, reasonOf } from "../basics/errors";
import { cordonNode, drainNode, undoCordon, withFate, type DrainConditions } from "../stages/node/drain-node";
import { applyEvictTaint } from "../stages/node/evict-taint";
import type { KubeletWatch } from "../stages/node/kubelet-watch";
import type { Machine, Operation } from "../stages/operation";
import { around, on, pipeline, Result, step, type Steps } from "./pipeline";

/** Counts the node against `pool.maxUnavailable` while the steps run (safety.md 21). */
export function whileUnavailable(operation: Operation, run: () => Promise<void>): Promise<void> {
    return operation.whileAway(run);
}

/** Cordons and drains the Node, within `drain.concurrency`. `first` runs in the same turn, so a node that is still waiting is untouched. */
export const drain = pipeline(({ inputs, held }: Operation, watch?: KubeletWatch, first?: Steps<Operation>) => {
    const conditions = new Result<DrainConditions>({ turn: held, watch });
    const inTurn = (operation: Operation, run: () => Promise<void>): Promise<void> =>
        operation.takingTurnToDrain((turn) => {
            conditions.value = { turn, watch };
            return run();
        });
    const evict = [step(drainNode, conditions), step(waitForDetach, conditions), applyEvictTaint];
    return inputs.drain.enabled ? around(inTurn, [first, cordonNode, around(uncordonOnFailure, evict)]) : first;
});

async function uncordonOnFailure(operation: Operation, run: () => Promise<void>): Promise<void> {
    try {
        await run();
    } catch (error) {
        throw error instanceof MkeError ? await uncordonAfter(operation, error) : error;
    }
}

/** The operation is aborted, so the Node becomes schedulable again if it works and the cordon is ours. */
async function uncordonAfter(operation: Operation, error: MkeError): Promise<MkeError> {
    const { nodeName, log } = operation;
    try {
        return withFate(error, `Node ${nodeName} ${await undoCordon(operation)}.`);
    } catch (reason) {
        log.warn(`Node ${nodeName} stays cordoned: ${reasonOf(reason)}`);
        return withFate(error, `Node ${nodeName} stays cordoned.`);
    }
}

/** Runs `hooks.beforeStop` and the steps that stop k0s. After a failure the node may still serve, so `hooks.afterStart` undoes the hook. */
export function stoppingK0s<On>(host: Machine | undefined, steps: Steps<On>): Steps<On> {
    if (host === undefined) return steps;
    const undoOnFailure = (_: On, run: () => Promise<void>): Promise<void> =>
        run().catch(async (error: unknown) => {
            await optional(runAfterStart(host));
            throw error;
        });
    return around<On>(undoOnFailure, [on(host, runBeforeStop), steps]);
}
