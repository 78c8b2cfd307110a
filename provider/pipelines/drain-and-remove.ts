/**
 * The order of steps that all removals share. A drain can be undone, but leaving etcd and resetting the host cannot. So
 * the node leaves only after its workloads have recovered elsewhere (safety.md 38):
 *
 * check → record the workloads → drain → wait for recovery → `hooks.beforeStop` → check again → leave
 *
 * A failure or Ctrl-C before "leave" returns the node to service.
 */
import { bestEffort } from "../basics/best-effort";
import { markerOf } from "../decide/state/identity";
import type { DrainRecord } from "../model/workloads";
import { runAfterStart, runBeforeStop } from "../stages/hooks";
import type { KubeletWatch } from "../stages/node/kubelet-watch";
import type { HostContext, Operation } from "../stages/operation";
import { clearRemovalRecord } from "../stages/record-operation";
import { awaitWorkloadsAfterRemoval, awaitWorkloadsAfterDrain } from "../stages/workloads/recovery";
import { runRemovalPhaseChecks, type Removal } from "./removal-checks";
import { drainInSlot, holdPoolSlot } from "./drain";
import { around, runOn, pipeline, StepResult, step, type Steps } from "./pipeline";
import { returnToServiceOnError } from "./return-to-service";
import { protectsWorkloads } from "../decide/workloads/recovery-rules";
import { throwIfCancelled } from "../basics/cancel-scope";

export interface RemovalSequence {
    /** The steps before the drain: running hooks and recording that the removal has begun. */
    readonly begin: Steps<Operation>;
    readonly shouldDrain: boolean;
    /** For a host that is unreachable by SSH: detects whether its kubelet stops during the drain. */
    readonly watch?: KubeletWatch | undefined;
    /** The host to run `hooks.beforeStop` on. */
    readonly hostToStop: HostContext | undefined;
    /** The irreversible steps, at least up to the deletion of the Node. */
    readonly leave: Steps<Operation>;
    /** The rest of the removal. */
    readonly finish: Steps<Operation>;
}

type Phase = "checking" | "draining" | "stopping" | "leaving" | "left";

export const drainAndRemove = pipeline((operation: Operation, removal: Removal, sequence: RemovalSequence) => {
    const { watch, hostToStop } = sequence;
    const phase = new StepResult<Phase>("checking");
    const enterPhase = (next: Phase) => (): Phase => (phase.value = next);
    // Receives the list of the Node's workloads before the drain, so that their recovery can be awaited. It is not
    // awaited if the node is broken, or in `pulumi destroy`.
    const drainRecord = protectsWorkloads(operation.handover)
        ? new StepResult<DrainRecord | undefined>(undefined)
        : undefined;
    /**
     * True if some workloads can recover only after the Node is deleted. The rest of the removal then keeps its slot
     * (one of the `drain.concurrency` permits), so that the next drain waits for those workloads.
     */
    const keepsSlot = new StepResult(false);
    const ifSlotKept = (isKept: boolean, steps: Steps<Operation>): Steps<Operation> =>
        pipeline<Operation>(() => keepsSlot.value === isKept && steps);

    const beforeDrain = [step(runRemovalPhaseChecks, removal, "drain"), sequence.begin, enterPhase("draining")];
    const leaveSteps = [
        [enterPhase("stopping"), runOn(hostToStop, runBeforeStop), step(runRemovalPhaseChecks, removal, "erase")],
        protectsWorkloads(operation.handover) && (() => throwIfCancelled("removing the node", { isReversible: true })),
        [enterPhase("leaving"), sequence.leave, enterPhase("left")],
    ];
    const finishSteps = [sequence.finish, awaitWorkloadsAfterRemoval];
    const awaitWorkloadRecovery = async (): Promise<void> => {
        keepsSlot.value = watch?.hasStopped !== true && (await awaitWorkloadsAfterDrain(operation, drainRecord?.value));
    };
    const afterDrain = [awaitWorkloadRecovery, ifSlotKept(true, [leaveSteps, finishSteps])];
    const disruptiveSteps = [
        sequence.shouldDrain ? step(drainInSlot, { beforeDrain, afterDrain, drainRecord, watch }) : beforeDrain,
        ifSlotKept(false, leaveSteps),
    ];
    const needsPoolSlot = operation.kind === "worker" && removal.node !== undefined;
    return around<Operation>(
        (_, run) =>
            run().catch(async (error: unknown) => {
                throw await rollBackRemoval(operation, { ...removal, ...sequence, phase: phase.value }, error);
            }),
        [
            step(runRemovalPhaseChecks, removal, "cluster"),
            needsPoolSlot ? around(holdPoolSlot, disruptiveSteps) : disruptiveSteps,
            ifSlotKept(false, finishSteps),
        ],
    );
});

/** Undoes what is still reversible in the phase that failed, and returns the error to throw. */
async function rollBackRemoval(
    operation: Operation,
    { host, shouldDrain, hostToStop, phase }: Removal & RemovalSequence & { readonly phase: Phase },
    error: unknown,
): Promise<unknown> {
    // The node may still be serving, for example if its request to leave etcd was withdrawn, so undo
    // `hooks.beforeStop`.
    if (phase === "leaving" && hostToStop !== undefined) await bestEffort(runAfterStart(hostToStop));
    if (phase === "leaving" || phase === "left") return error;
    const isServing = operation.handover?.isServing === true;
    // The marker, pulumi-mke's state file on the host, shows whether an earlier run began this removal. That run may
    // have drained the node, so it is returned to service even if this run changed nothing.
    const wasInterrupted = isServing && host !== undefined && markerOf(host.hostFacts)?.operation?.kind === "remove";
    if (phase === "checking" && !wasInterrupted) return error;
    return returnToServiceOnError(operation, error, {
        stoppedHost: phase === "stopping" || wasInterrupted ? hostToStop : undefined,
        isDrained: shouldDrain,
        clearRecord: isServing && step(clearRemovalRecord, host),
    });
}
