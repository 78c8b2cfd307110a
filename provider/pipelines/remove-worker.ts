import type { RemovePlan } from "../decide/plans/plan";
import type { OperationRecord } from "../model/host";
import { runAfterRemove, runBeforeRemove, skippedHooks } from "../stages/hooks";
import { deleteNode } from "../stages/node/delete-node";
import { proveLock } from "../stages/prove-lock";
import { recordOf, recordRemoval } from "../stages/record-operation";
import { cleanFolders, forgetMachine, resetHost, stopService } from "../stages/service/reset-host";
import { checkVersions } from "../stages/checks/check-versions";
import { deregisterFromMke } from "./mke";
import type { HostOperation, Machine, Operation } from "../stages/operation";
import { around, on, pipeline, step } from "./pipeline";
import { drain, stoppingK0s, whileUnavailable } from "./drain";

/** What of a node is left to remove: decided by the matrix, found in the facts. */
export interface WorkerRemoval extends Pick<RemovePlan, "steps" | "node">, Partial<Pick<RemovePlan, "successor">> {
    /** undefined: the host is unreachable or not ours, and only the cluster's side is done. */
    readonly host: HostOperation | undefined;
    /** What the record of the operation says; default `remove`. */
    readonly recordAs?: OperationRecord["kind"];
}

/** Drains a worker, deletes its Node and resets its host (observed.md 13). */
export const removeWorker = pipeline((operation: Operation, removal: WorkerRemoval) => {
    const { node, steps } = removal;
    // Without k0s installed, only the marker is on the host.
    const host = steps.machine === "none" ? undefined : removal.host;
    const begin = [
        step(beforeRemoval, removal),
        step(recordRemoval, host, recordOf(operation, removal.recordAs ?? "remove")),
    ];
    const leave = [
        checkVersions,
        node && steps.drain ? step(drain, undefined, begin) : begin,
        stoppingK0s<Operation>(host, [proveLock, on(host, stopService)]),
        node && [proveLock, step(deleteNode, node)],
    ];
    return [
        node === undefined ? leave : around(whileUnavailable, leave),
        on(host, [() => operation.held.prove(), step(resetMachine, steps, () => proveLock(operation))]),
        step(deregister, removal, false),
        host === undefined && on(removal.host, [proveLock, runAfterRemove, forgetMachine]),
    ];
});

/** Runs `hooks.beforeRemove` if the host may be changed. */
export const beforeRemoval = pipeline(({ inputs, log }: Operation, { host }: Pick<WorkerRemoval, "host">) =>
    host === undefined
        ? () => skippedHooks(inputs).forEach((line) => log.line(line, "quiet"))
        : on(host, runBeforeRemove),
);

/** MkeConfig lists hosts by address, so an entry stays if another machine's node has that address by now. */
export const deregister = pipeline(
    (
        { clusterFacts, inputs, log }: Operation,
        { successor }: Pick<WorkerRemoval, "successor">,
        membershipChanged: boolean,
    ) =>
        successor === undefined || !clusterFacts.mke
            ? step(deregisterFromMke, membershipChanged)
            : () => log.line(`MkeConfig keeps ${inputs.host}: it is Node ${successor.name} on another machine now`),
);

/** `prove` checks that the lock is still held, because a reset can take minutes. A destroyed cluster has no lock. */
export const resetMachine = pipeline(
    (_: Machine, { machine }: Pick<RemovePlan["steps"], "machine">, prove?: () => Promise<void>) => [
        machine === "reset" && [resetHost, prove],
        machine !== "none" && [runAfterRemove, cleanFolders],
    ],
);
