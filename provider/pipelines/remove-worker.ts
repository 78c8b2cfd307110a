import type { RemovePlan } from "../decide/plans/plan";
import { runAfterRemove, runBeforeRemove, skippedHooks } from "../stages/hooks";
import { deleteNode } from "../stages/node/delete-node";
import { requireLockHeld } from "../stages/prove-lock";
import { recordOf, recordRemoval } from "../stages/record-operation";
import { cleanFolders, forgetMachine, resetHost, stopService } from "../stages/service/reset-host";
import { deregisterFromMke } from "./mke";
import type { Machine, Operation } from "../stages/operation";
import { on, pipeline, step } from "./pipeline";
import type { Removal } from "./before-remove";
import { handOver } from "./hand-over";

/** Drains a worker, deletes its Node and resets its host (observed.md 13). */
export const removeWorker = pipeline((operation: Operation, removal: Removal) => {
    const { node, steps } = removal;
    // If k0s is not installed, there is nothing to stop or reset. `forgetMachine` below only deletes the host's
    // ownership file.
    const host = steps.machine === "none" ? undefined : removal.host;
    return step(handOver, removal, {
        begin: [
            step(beforeRemoval, removal),
            step(recordRemoval, host, recordOf(operation, removal.recordAs ?? "remove")),
        ],
        drains: node !== undefined && steps.drain,
        stops: host,
        leave: [requireLockHeld, on(host, stopService), node && [requireLockHeld, step(deleteNode, node)]],
        finish: [
            on(host, [() => operation.held.assertHeld(), step(resetMachine, steps, () => requireLockHeld(operation))]),
            step(deregister, removal, false),
            host === undefined && on(removal.host, [requireLockHeld, runAfterRemove, forgetMachine]),
        ],
    });
});

/**
 * Runs `hooks.beforeRemove`. If the host is unreachable or not owned by this resource, logs the skipped hooks instead.
 */
export const beforeRemoval = pipeline(({ inputs, log }: Operation, { host }: Pick<Removal, "host">) =>
    host === undefined
        ? () => skippedHooks(inputs).forEach((line) => log.line(line, "quiet"))
        : on(host, runBeforeRemove),
);

/**
 * Removes the host from MkeConfig. Entries are keyed by address, so the entry stays if a node on another machine now
 * has that address.
 */
export const deregister = pipeline(
    (
        { clusterFacts, inputs, log }: Operation,
        { successor }: Pick<Removal, "successor">,
        membershipChanged: boolean,
    ) =>
        successor === undefined || !clusterFacts.mke
            ? step(deregisterFromMke, membershipChanged)
            : () => log.line(`MkeConfig keeps ${inputs.host}: it is Node ${successor.name} on another machine now`),
);

/**
 * Resets the host and cleans its directories. `assertHeld` checks that the lock is still held after the reset, which
 * can take minutes. It is omitted for a destroyed cluster, which has no lock.
 */
export const resetMachine = pipeline(
    (_: Machine, { machine }: Pick<RemovePlan["steps"], "machine">, assertHeld?: () => Promise<void>) => [
        machine === "reset" && [resetHost, assertHeld],
        machine !== "none" && [runAfterRemove, cleanFolders],
    ],
);
