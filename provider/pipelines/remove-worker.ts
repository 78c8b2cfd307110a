import type { RemovePlan } from "../decide/plans/plan";
import type { OperationRecord } from "../model/host";
import { runAfterRemove, runBeforeRemove, skippedHooks } from "../stages/hooks";
import { deleteNode } from "../stages/node/delete-node";
import { waitForDetach } from "../stages/node/volumes";
import { MkeError, reasonOf } from "../basics/errors";
import { cordonNode, drainNode, undoCordon, withFate } from "../stages/node/drain-node";
import type { KubeletWatch } from "../stages/node/kubelet-watch";
import { proveLock } from "../stages/prove-lock";
import { recordOf, recordRemoval } from "../stages/record-operation";
import { cleanFolders, forgetMachine, resetHost, stopService } from "../stages/service/reset-host";
import { checkVersions } from "../stages/checks/check-versions";
import { deregisterFromMke } from "./mke";
import type { HostOperation, Machine, Operation } from "../stages/operation";

/** What of a node is left to remove: decided by the matrix, found in the facts. */
export interface WorkerRemoval extends Pick<RemovePlan, "steps" | "node">, Partial<Pick<RemovePlan, "successor">> {
    /** undefined: the host is unreachable or not ours, and only the cluster's side is done. */
    readonly host: HostOperation | undefined;
    /** What the record of the operation says; default `remove`. */
    readonly recordAs?: OperationRecord["kind"];
}

/** Takes one worker out: drained, its Node deleted, its machine reset (observed.md 13). */
export async function removeWorker(operation: Operation, removal: WorkerRemoval): Promise<void> {
    const { node, steps } = removal;
    // Where k0s is not installed there is nothing on the host but our mark.
    const host = steps.machine === "none" ? undefined : removal.host;
    const takeAway = (): Promise<void> => takeNodeAway(operation, removal, host);
    await (node === undefined ? takeAway() : operation.whileAway(takeAway));
    if (host !== undefined) {
        await operation.held.prove();
        await resetMachine(host, steps, () => proveLock(operation));
    }
    await deregister(operation, removal, false);
    if (host === undefined && removal.host !== undefined) await forget(removal.host);
}

/** Until its Node is gone. */
async function takeNodeAway(
    operation: Operation,
    removal: WorkerRemoval,
    host: HostOperation | undefined,
): Promise<void> {
    const { node, steps } = removal;
    await checkVersions(operation);
    await beforeRemoval(operation, removal);
    await recordRemoval(operation, host, recordOf(operation, removal.recordAs ?? "remove"));
    if (node !== undefined && steps.drain) await drain(operation);
    await proveLock(operation);
    if (host !== undefined) await stopService(host);
    if (node === undefined) return;
    await proveLock(operation);
    await deleteNode(operation, node);
}

/** The program's own commands, where its host may be touched at all. */
export async function beforeRemoval(operation: Operation, { host }: Pick<WorkerRemoval, "host">): Promise<void> {
    const { inputs, log } = operation;
    if (host === undefined) skippedHooks(inputs).forEach((line) => log.line(line, "quiet"));
    else await runBeforeRemove(host);
}

/** MkeConfig lists hosts by address: an entry that another machine's node has by now is not ours to take out. */
export async function deregister(
    operation: Operation,
    { successor }: Pick<WorkerRemoval, "successor">,
    membershipChanged: boolean,
): Promise<void> {
    if (successor === undefined || !operation.clusterFacts.mke) return deregisterFromMke(operation, membershipChanged);
    operation.log.line(`MkeConfig keeps ${operation.inputs.host}: it is Node ${successor.name} on another machine now`);
}

/** A join of ours that ended before k0s was installed has left no more than this. */
async function forget(host: HostOperation): Promise<void> {
    await proveLock(host);
    await runAfterRemove(host);
    await forgetMachine(host);
}

export async function drain(operation: Operation, watch?: KubeletWatch): Promise<void> {
    if (!operation.inputs.drain.enabled) return;
    await operation.takingTurnToDrain(async (turn) => {
        await cordonNode(operation);
        try {
            await drainNode(operation, { turn, watch });
            await waitForDetach(operation, { turn, watch });
        } catch (error) {
            throw error instanceof MkeError ? await giveBack(operation, error) : error;
        }
    });
}

/** The removal ends here, so the node stays: it is made schedulable again if it works and the cordon is ours. */
async function giveBack(operation: Operation, error: MkeError): Promise<MkeError> {
    const { nodeName, log } = operation;
    try {
        return withFate(error, `Node ${nodeName} ${await undoCordon(operation)}.`);
    } catch (reason) {
        log.line(`Node ${nodeName} stays cordoned: ${reasonOf(reason)}`, "quiet");
        return withFate(error, `Node ${nodeName} stays cordoned.`);
    }
}

/** `prove`: that the lock is still held; a reset may take minutes. Nobody's lock counts where the cluster has ended. */
export async function resetMachine(
    host: Machine,
    steps: Pick<RemovePlan["steps"], "machine">,
    prove: () => Promise<void> = () => Promise.resolve(),
): Promise<void> {
    if (steps.machine === "reset") {
        await resetHost(host);
        await prove();
    }
    if (steps.machine === "none") return;
    await runAfterRemove(host);
    await cleanFolders(host);
}
