/**
 * The order of steps for removing a controller or a worker. A drain can be undone, but leaving etcd and resetting the
 * host cannot. So the node leaves only after its workloads have recovered elsewhere (safety.md 38):
 *
 * check → record the workloads → drain → wait for recovery → `hooks.beforeStop` → check again → leave → finish
 *
 * A failure or Ctrl-C before "leave" returns the node to service: the Node is uncordoned, and the user's
 * `hooks.afterStart` commands undo the user's `hooks.beforeStop` commands.
 *
 * Pulumi removes nodes in parallel, so two semaphores limit the disruption. A permit is called a "slot":
 * - A drain slot counts against `drain.concurrency`. A node holds it during the drain and the wait for recovery.
 * - A pool slot counts against `pool.maxUnavailable`. A worker holds it from before the drain until it has left.
 *
 * Notation (see pipeline.ts): nested arrays of steps run in order, and `false` entries are skipped. `step` binds
 * arguments to a step, `around` runs steps inside a wrapper, and a `StepResult` passes a value to later steps.
 */
import { bestEffort } from "../basics/best-effort";
import { ownershipMarkerOf } from "../decide/state/identity";
import type { DrainRecord } from "../model/workloads";
import { runAfterStart, runBeforeStop } from "../stages/hooks";
import type { KubeletWatch } from "../stages/node/kubelet-watch";
import type { HostContext, Operation } from "../stages/operation";
import { undoRemovalRecord } from "../stages/record-operation";
import { awaitWorkloadsAfterRemoval, awaitWorkloadsAfterDrain } from "../stages/workloads/recovery";
import { runRemovalPhaseChecks, type Removal } from "./removal-checks";
import { drainInSlot, holdPoolSlot } from "./drain";
import { around, runOn, pipeline, StepResult, step, type Steps } from "./pipeline";
import { returnToServiceOnError } from "./return-to-service";
import { protectsWorkloads } from "../decide/workloads/recovery-rules";
import { throwIfCancelled } from "../basics/cancel-scope";

/** The parts of a removal that differ between controllers and workers. */
export interface RemovalSequence {
    /** The steps before the drain: running hooks and recording that the removal has begun. */
    readonly begin: Steps<Operation>;
    readonly shouldDrain: boolean;
    /** For a host that is unreachable by SSH: detects whether its kubelet stops during the drain. */
    readonly watch?: KubeletWatch | undefined;
    /** The host on which `hooks.beforeStop` runs. If undefined, the hook is skipped. */
    readonly hostToStop: HostContext | undefined;
    /** The irreversible steps, at least up to the deletion of the Node. */
    readonly leave: Steps<Operation>;
    /** The rest of the removal. */
    readonly finish: Steps<Operation>;
}

/**
 * How far the removal has got, which determines what `rollBackRemoval` must undo.
 * - `checking`: the drain has not begun.
 * - `draining`: the Node may be cordoned.
 * - `stopping`: `hooks.beforeStop` may have run.
 * - `leaving`: the irreversible steps have begun.
 * - `left`: the irreversible steps have finished.
 */
type RemovalProgress = "checking" | "draining" | "stopping" | "leaving" | "left";

export const drainAndRemove = pipeline((operation: Operation, removal: Removal, sequence: RemovalSequence) => {
    const { watch, hostToStop } = sequence;
    const phase = new StepResult<RemovalProgress>("checking");
    const enterPhase = (next: RemovalProgress) => (): RemovalProgress => (phase.value = next);
    // The drain stores the list of the Node's workloads here, for the wait for recovery. `protectsWorkloads` is false
    // if the node is already broken, and in `pulumi destroy`. Such a removal neither lists nor waits for workloads.
    const drainRecord = protectsWorkloads(operation.handover)
        ? new StepResult<DrainRecord | undefined>(undefined)
        : undefined;
    // Becomes true if some workloads can recover only after the Node is deleted. For example, a topology spread
    // constraint may still count the cordoned Node. The removal then keeps its drain slot to the end, so that the next
    // node's drain waits for those workloads.
    const keepsDrainSlot = new StepResult(false);
    // Runs `steps` only if `keepsDrainSlot` equals `expected` when they are reached. `leaveSteps` and `finishSteps`
    // each appear twice below but run once: while the drain slot is held (true), or without the slot (false).
    const whenKeepsSlotIs = (expected: boolean, steps: Steps<Operation>): Steps<Operation> =>
        pipeline<Operation>(() => keepsDrainSlot.value === expected && steps);

    // The string passed with `runRemovalPhaseChecks` selects a group of checks: "cluster" before waiting for any slot,
    // "drain" just before the drain, and "erase" just before the first irreversible step.
    const beforeDrain = [step(runRemovalPhaseChecks, removal, "drain"), sequence.begin, enterPhase("draining")];
    const leaveSteps = [
        [enterPhase("stopping"), runOn(hostToStop, runBeforeStop), step(runRemovalPhaseChecks, removal, "erase")],
        // This is the last point at which Ctrl-C can return the node to service.
        protectsWorkloads(operation.handover) && (() => throwIfCancelled("removing the node", { isReversible: true })),
        [enterPhase("leaving"), sequence.leave, enterPhase("left")],
    ];
    const finishSteps = [sequence.finish, awaitWorkloadsAfterRemoval];
    const awaitWorkloadRecovery = async (): Promise<void> => {
        // Skip the wait if the kubelet stopped during the drain. The wait returns true if some workloads cannot recover
        // until the Node is deleted.
        keepsDrainSlot.value =
            watch?.hasStopped !== true && (await awaitWorkloadsAfterDrain(operation, drainRecord?.value));
    };
    const afterDrain = [awaitWorkloadRecovery, whenKeepsSlotIs(true, [leaveSteps, finishSteps])];
    const disruptiveSteps = [
        sequence.shouldDrain ? step(drainInSlot, { beforeDrain, afterDrain, drainRecord, watch }) : beforeDrain,
        whenKeepsSlotIs(false, leaveSteps),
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
            whenKeepsSlotIs(false, finishSteps),
        ],
    );
});

/** Undoes what is still reversible in the phase that failed, and returns the error to throw. */
async function rollBackRemoval(
    operation: Operation,
    { host, shouldDrain, hostToStop, phase }: Removal & RemovalSequence & { readonly phase: RemovalProgress },
    error: unknown,
): Promise<unknown> {
    // If leaving failed, k0s may still be running, for example on a controller that is still an etcd member. So undo
    // `hooks.beforeStop`, which may have taken the host out of a load balancer.
    if (phase === "leaving" && hostToStop !== undefined) await bestEffort(runAfterStart(hostToStop));
    if (phase === "leaving" || phase === "left") return error;
    // True if the node was healthy when this operation began.
    const isServing = operation.handover?.isServing === true;
    // The "marker", pulumi-mke's state file on the host, shows whether an earlier run began this removal. That run may
    // have drained the node. So the node is returned to service even if the current run has changed nothing.
    const wasInterrupted =
        isServing && host !== undefined && ownershipMarkerOf(host.hostFacts)?.operation?.kind === "remove";
    if (phase === "checking" && !wasInterrupted) return error;
    return returnToServiceOnError(operation, error, {
        stoppedHost: phase === "stopping" || wasInterrupted ? hostToStop : undefined,
        isDrained: shouldDrain,
        // A healthy node stays in the cluster, so delete the record that says its removal has begun.
        clearRecord: isServing && step(undoRemovalRecord, host),
    });
}
