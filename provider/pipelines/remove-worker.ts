import type { RemovePlan } from "../decide/plans/plan";
import { runAfterRemove, runBeforeRemove, describeSkippedHooks } from "../stages/hooks";
import { deleteNode } from "../stages/node/delete-node";
import { requireLockHeld } from "../stages/hold-lock";
import { buildOperationRecord, recordRemoval } from "../stages/record-operation";
import { cleanFolders, cleanUpPartialJoin, resetHost, stopService } from "../stages/service/reset-host";
import { deregisterFromMke } from "./mke";
import type { HostContext, Operation } from "../stages/operation";
import { runOn, pipeline, step } from "./pipeline";
import type { Removal } from "./removal-checks";
import { drainAndRemove } from "./drain-and-remove";

/** Drains a worker, deletes its Node and resets its host (observed.md 13). */
export const removeWorker = pipeline((operation: Operation, removal: Removal) => {
    const { node, steps } = removal;
    // If k0s is not installed, there is nothing to stop or reset. `cleanUpPartialJoin` below only deletes the host's
    // ownership file.
    const host = steps.hostCleanup === "none" ? undefined : removal.host;
    return step(drainAndRemove, removal, {
        begin: [
            step(runOrSkipBeforeRemove, removal),
            step(recordRemoval, host, buildOperationRecord(operation, removal.recordAs ?? "remove")),
        ],
        shouldDrain: node !== undefined && steps.drain,
        hostToStop: host,
        leave: [requireLockHeld, runOn(host, stopService), node && [requireLockHeld, step(deleteNode, node)]],
        finish: [
            runOn(host, [
                () => operation.heldLock.assertHeld(),
                step(resetMachine, steps, () => requireLockHeld(operation)),
            ]),
            step(deregisterUnlessReused, removal, false),
            host === undefined && runOn(removal.host, [requireLockHeld, runAfterRemove, cleanUpPartialJoin]),
        ],
    });
});

/**
 * Runs `hooks.beforeRemove`. If the host is unreachable or not owned by this resource, logs the skipped hooks instead.
 */
export const runOrSkipBeforeRemove = pipeline(({ inputs, log }: Operation, { host }: Pick<Removal, "host">) =>
    host === undefined
        ? () => describeSkippedHooks(inputs).forEach((line) => log.line(line, "quiet"))
        : runOn(host, runBeforeRemove),
);

/**
 * Removes the host from MkeConfig. Entries are keyed by address, so the entry stays if a node on another machine now
 * has that address.
 */
export const deregisterUnlessReused = pipeline(
    (
        { clusterFacts, inputs, log }: Operation,
        { nodeReusingAddress }: Pick<Removal, "nodeReusingAddress">,
        membershipChanged: boolean,
    ) =>
        nodeReusingAddress === undefined || !clusterFacts.mke
            ? step(deregisterFromMke, membershipChanged)
            : () =>
                  log.line(
                      `MkeConfig keeps ${inputs.host}: it is Node ${nodeReusingAddress.name} on another machine now`,
                  ),
);

/**
 * Resets the host and cleans its directories. `assertHeld` checks that the lock is still held after the reset, which
 * can take minutes. It is omitted for a destroyed cluster, which has no lock.
 */
export const resetMachine = pipeline(
    (_: HostContext, { hostCleanup }: Pick<RemovePlan["steps"], "hostCleanup">, assertHeld?: () => Promise<void>) => [
        hostCleanup === "reset" && [resetHost, assertHeld],
        hostCleanup !== "none" && [runAfterRemove, cleanFolders],
    ],
);
