/**
 * The order of steps that all removals share. A drain can be undone, but leaving etcd and resetting the host cannot. So
 * the node leaves only after its workloads have recovered elsewhere (safety.md 38):
 *
 * check → record the workloads → drain → wait for recovery → `hooks.beforeStop` → check again → leave
 *
 * A failure or Ctrl-C before "leave" returns the node to service.
 */
import { optional } from "../basics/optional";
import { markerOf } from "../decide/state/identity";
import type { DrainRecord } from "../model/workloads";
import { runAfterStart, runBeforeStop } from "../stages/hooks";
import type { KubeletWatch } from "../stages/node/kubelet-watch";
import type { Machine, Operation } from "../stages/operation";
import { withdrawRemoval } from "../stages/record-operation";
import { awaitAfterRemoval, awaitHandover } from "../stages/workloads/recovery";
import { checkRemoval, type Removal } from "./before-remove";
import { drainInSlot, whileUnavailable } from "./drain";
import { around, on, pipeline, Result, step, type Steps } from "./pipeline";
import { returnAfterFailure } from "./return-to-service";
import { protectsWorkloads } from "../decide/workloads/outcomes";
import { stopIfCancelled } from "../basics/cancel-scope";

export interface Departure {
    /** The steps before the drain: running hooks and recording that the removal has begun. */
    readonly begin: Steps<Operation>;
    readonly drains: boolean;
    /** Detects that the kubelet of an unreachable host stops during the drain. */
    readonly watch?: KubeletWatch | undefined;
    /** The host to run `hooks.beforeStop` on. */
    readonly stops: Machine | undefined;
    /** The irreversible steps, at least up to the deletion of the Node. */
    readonly leave: Steps<Operation>;
    /** The rest of the removal. */
    readonly finish: Steps<Operation>;
}

type Phase = "checking" | "draining" | "stopping" | "leaving" | "left";

export const handOver = pipeline((operation: Operation, removal: Removal, departure: Departure) => {
    const { watch, stops } = departure;
    const phase = new Result<Phase>("checking");
    const enter = (next: Phase) => (): Phase => (phase.value = next);
    // Receives the list of the Node's workloads before the drain, so that their recovery can be awaited.
    const note = protectsWorkloads(operation.handover) ? new Result<DrainRecord | undefined>(undefined) : undefined;
    /**
     * True if some workloads can recover only after the Node is deleted. The rest of the removal then keeps its slot
     * (one of the `drain.concurrency` permits), so that the next drain waits for those workloads.
     */
    const keepsSlot = new Result(false);
    const ifSlotKept = (isKept: boolean, steps: Steps<Operation>): Steps<Operation> =>
        pipeline<Operation>(() => keepsSlot.value === isKept && steps);

    const first = [step(checkRemoval, removal, "drain"), departure.begin, enter("draining")];
    const leave = [
        [enter("stopping"), on(stops, runBeforeStop), step(checkRemoval, removal, "erase")],
        protectsWorkloads(operation.handover) && (() => stopIfCancelled("removing the node", { isReversible: true })),
        [enter("leaving"), departure.leave, enter("left")],
    ];
    const finish = [departure.finish, awaitAfterRemoval];
    const recover = async (): Promise<void> => {
        keepsSlot.value = watch?.hasEnded !== true && (await awaitHandover(operation, note?.value));
    };
    const last = [recover, ifSlotKept(true, [leave, finish])];
    const away = [departure.drains ? step(drainInSlot, { first, last, note, watch }) : first, ifSlotKept(false, leave)];
    const isPooled = operation.kind === "worker" && removal.node !== undefined;
    return around<Operation>(
        (_, run) =>
            run().catch(async (error: unknown) => {
                throw await undo(operation, { ...removal, ...departure, phase: phase.value }, error);
            }),
        [
            step(checkRemoval, removal, "cluster"),
            isPooled ? around(whileUnavailable, away) : away,
            ifSlotKept(false, finish),
        ],
    );
});

/** Undoes what is still reversible in the phase that failed, and returns the error to throw. */
async function undo(
    operation: Operation,
    { host, drains, stops, phase }: Removal & Departure & { readonly phase: Phase },
    error: unknown,
): Promise<unknown> {
    // If the request to leave etcd was revoked, the node is still serving, so undo `hooks.beforeStop`.
    if (phase === "leaving" && stops !== undefined) await optional(runAfterStart(stops));
    if (phase === "leaving" || phase === "left") return error;
    const isServing = operation.handover?.isServing === true;
    const wasInterrupted = isServing && host !== undefined && markerOf(host.hostFacts)?.operation?.kind === "remove";
    if (phase === "checking" && !wasInterrupted) return error;
    return returnAfterFailure(operation, error, {
        stopped: phase === "stopping" || wasInterrupted ? stops : undefined,
        isDrained: drains,
        clearRecord: isServing && step(withdrawRemoval, host),
    });
}
