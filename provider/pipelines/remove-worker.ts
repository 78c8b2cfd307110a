import type { RemovePlan } from "../decide/plans/plan";
import type { NodeObject } from "../model/cluster";
import { runAfterRemove, runBeforeRemove, describeSkippedHooks } from "../stages/hooks";
import { deleteNode, keepNode } from "../stages/node/delete-node";
import { requireLockHeld } from "../stages/hold-lock";
import { buildOperationRecord, recordRemoval } from "../stages/record-operation";
import { cleanFolders, cleanUpPartialJoin, resetHost, stopService } from "../stages/service/reset-host";
import { deregisterFromMke, type MkeUpdateOptions } from "./mke";
import type { HostContext, Operation } from "../stages/operation";
import { runOn, pipeline, step } from "./pipeline";
import type { Removal } from "./removal-checks";
import { drainAndRemove } from "./drain-and-remove";
import { rescueVolumes } from "./rescue-volumes";

/**
 * Drains a worker, deletes its Node and resets its host (observed.md 13). `drainAndRemove` runs `begin`, then the
 * drain, then the irreversible steps in `leave`, and then `finish`.
 *
 * `removal.host` is undefined if the host is unreachable or not owned by this resource. `runOn` skips its steps for an
 * undefined host, so only the cluster is changed in that case.
 */
export const removeWorker = pipeline((operation: Operation, removal: Removal) => {
    const { node, steps } = removal;
    // "none" means that the host has no k0s installation to stop or reset.
    const hostToReset = steps.hostCleanup === "none" ? undefined : removal.host;
    return step(drainAndRemove, removal, {
        begin: [
            step(runOrSkipBeforeRemove, removal),
            // The record lets a later run resume an interrupted removal.
            step(recordRemoval, hostToReset, buildOperationRecord(operation, removal.recordAs ?? "remove")),
        ],
        shouldDrain: node !== undefined && steps.drain,
        hostToStop: hostToReset,
        leave: [
            requireLockHeld,
            runOn(hostToReset, stopService),
            node && [runOn(removal.host, step(rescueVolumes, node)), requireLockHeld, step(releaseNode, node)],
        ],
        finish: [
            runOn(hostToReset, [
                () => operation.heldLock.assertHeld(),
                step(removeK0sFromHost, steps, () => requireLockHeld(operation)),
            ]),
            step(deregisterUnlessReused, removal, { membershipChanged: false }),
            // A host that needs no reset may still have files that pulumi-mke wrote during an interrupted join.
            hostToReset === undefined && runOn(removal.host, [requireLockHeld, runAfterRemove, cleanUpPartialJoin]),
        ],
    });
});

const releaseNode = pipeline(({ progress }: Operation, node: NodeObject) =>
    step(progress.keepsNode === true ? keepNode : deleteNode, node),
);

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
        options: MkeUpdateOptions,
    ) =>
        nodeReusingAddress === undefined || !clusterFacts.mke
            ? step(deregisterFromMke, options)
            : () =>
                  log.line(
                      `MkeConfig keeps ${inputs.host}: it is Node ${nodeReusingAddress.name} on another machine now`,
                  ),
);

/**
 * Removes k0s from the host. If `hostCleanup` is "reset", runs `k0s reset` (`resetHost`) and then empties k0s's
 * directories. "folders" only empties the directories, and "none" does nothing.
 *
 * `k0s reset` can take minutes, so `assertHeld` then checks that the operation still holds its lock. The caller omits
 * `assertHeld` for a destroyed cluster, which has no lock.
 */
export const removeK0sFromHost = pipeline(
    (_: HostContext, { hostCleanup }: Pick<RemovePlan["steps"], "hostCleanup">, assertHeld?: () => Promise<void>) => [
        hostCleanup === "reset" && [resetHost, assertHeld],
        hostCleanup !== "none" && [runAfterRemove, cleanFolders],
    ],
);
