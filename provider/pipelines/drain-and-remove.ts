/**
 * The removal of a controller or a worker. A drain can be undone, but leaving etcd and resetting the host cannot. So the
 * node leaves only after its workloads have recovered elsewhere (safety.md 38):
 *
 * check → pull → drain, beside `hooks.leaveBalancer` → wait for recovery → `hooks.beforeStop` → check again ║ leave → finish
 *
 * A failure or Ctrl-C before ║ returns the node to service: the Node is uncordoned, and the user's `hooks.afterStart`
 * commands undo those two hooks.
 */
import { bestEffort, reportedElsewhere } from "../basics/best-effort";
import { throwIfCancelled } from "../basics/cancel-scope";
import { ownershipMarkerOf } from "../decide/identity/identity";
import { protectsWorkloads } from "../decide/workloads/protection";
import { settleEffects } from "../effects";
import type { DrainRecord } from "../model/drains/workloads";
import { recordIfCutOff } from "../stages/health/cut-off-predecessor";
import { runAfterStart, runBeforeStop, hasHook, runLeaveBalancer } from "../stages/hooks";
import { leaveBalancer } from "../stages/membership/leave-balancer";
import type { KubeletWatch } from "../stages/node/kubelet-watch";
import type { HostContext, Operation } from "../stages/operation";
import { undoRemovalRecord } from "../stages/record-operation";
import { action } from "../stages/stage";
import { checkLossesAfterHook } from "../stages/workloads/check-losses";
import { deleteDrainRecord } from "../stages/workloads/drain-records";
import { awaitWorkloadsAfterDrain, awaitWorkloadsAfterRemoval } from "../stages/workloads/recovery";
import { awaitServiceBalancers } from "../stages/workloads/service-balancers";
import { awaitSynced } from "../stages/workloads/synced";
import { evictionSteps } from "./drain";
import { runOn, runSteps, step, type Steps, titlesOf, StepResult } from "./pipeline";
import { pullImagesAhead } from "./pull-images";
import { type Removal, runRemovalPhaseChecks } from "./removal-checks";
import { RemovalSlots } from "./removal-slots";
import { type OutOfServiceState, returnToServiceOnError } from "./return-to-service";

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
 * - `stopping`: `hooks.leaveBalancer` or `hooks.beforeStop` may have run.
 * - `leaving`: the irreversible steps have begun.
 * - `left`: the irreversible steps have finished.
 */
type RemovalProgress = "checking" | "draining" | "stopping" | "leaving" | "left";

/** After a wait of this length, a successor may have failed since its check. */
const LONG_WAIT_MS = 10_000;

export const drainAndRemove = action(runDrainAndRemoval, listTitles);

async function runDrainAndRemoval(operation: Operation, removal: Removal, sequence: RemovalSequence): Promise<void> {
    const { cluster, handover, inputs } = operation;
    const { watch, hostToStop } = sequence;
    // False for a broken node and in `pulumi destroy`. Such a removal does not wait for workloads.
    const isProtected = protectsWorkloads(handover);
    const slots = new RemovalSlots(operation);
    let phase: RemovalProgress = "checking";
    let withdrawal: Promise<void> | undefined;
    try {
        await settleEffects(operation, "removing");
        await runRemovalPhaseChecks(operation, removal, "cluster");
        if (removal.node) await recordIfCutOff(operation, removal.node);
        if (operation.kind === "worker" && removal.node !== undefined) await slots.takePoolSlot();
        const drainSlot = sequence.shouldDrain && inputs.drain.enabled ? await slots.takeDrainSlot() : undefined;
        const turnBeganAt = performance.now();
        if (drainSlot) await awaitServiceBalancers(operation);
        await runRemovalPhaseChecks(operation, removal, "drain");
        if (drainSlot) await pullImagesAhead(operation);
        if (performance.now() - turnBeganAt > LONG_WAIT_MS) await runRemovalPhaseChecks(operation, removal, "waited");
        await runSteps(operation, sequence.begin);

        phase = "draining";
        if (removal.node) await checkLossesAfterHook(operation, removal.node);
        // The balancer's delay passes during the drain. A failure of the hook is thrown after the drain.
        if (hostToStop && hasHook(hostToStop, "leaveBalancer")) withdrawal = leaveBalancer(operation, hostToStop);
        if (withdrawal !== undefined) void reportedElsewhere(withdrawal);
        const record = new StepResult<DrainRecord | undefined>(undefined);
        const purpose = isProtected ? "handover" : "unprotected";
        if (drainSlot) await runSteps(operation, evictionSteps(operation, { drainSlot, watch }, purpose, record));
        // Nothing can be awaited if the kubelet stopped during the drain, or if the successor has yet to join.
        const drainRecord = watch?.hasStopped === true || handover?.kind === "delete-first" ? undefined : record.value;
        // Some workloads can recover only after the Node is deleted, for example under a topology spread constraint. The
        // removal then keeps its slots to the end, so that the next node's drain waits for those workloads.
        const needsNodeDeletion = drainRecord !== undefined && (await awaitWorkloadsAfterDrain(operation, drainRecord));
        await awaitSynced(operation, drainRecord);
        // With a record, keep the slot for now: the next drain would disturb the workloads that are checked below.
        if (drainRecord === undefined) await slots.releaseDrainSlot();

        phase = "stopping";
        await withdrawal;
        await runSteps(operation, runOn(hostToStop, runBeforeStop));
        await runRemovalPhaseChecks(operation, { ...removal, drainRecord, isDrained: Boolean(drainSlot) }, "erase");
        if (isProtected) throwIfCancelled("removing the node", { isReversible: true });
        if (drainRecord !== undefined && !needsNodeDeletion) await deleteDrainRecord(cluster.kube, drainRecord);
        if (!needsNodeDeletion) await slots.releaseDrainSlot();

        // Nothing below can be undone.
        phase = "leaving";
        await runSteps(operation, sequence.leave);
        phase = "left";
        if (!needsNodeDeletion) await slots.releaseAll();
        await runSteps(operation, sequence.finish);
        await awaitWorkloadsAfterRemoval(operation);
        // Records of other Nodes may be left over from a replacement that the user has reverted.
        if (handover && handover.kind !== "delete-first") await settleEffects(operation, "reverted");
        await slots.releaseAll();
    } catch (error) {
        await slots.releaseAll({ error });
        const hookEnd = withdrawal && reportedElsewhere(withdrawal);
        if (withdrawal !== undefined && phase === "draining") phase = "stopping";
        const reportedError = await rollBackRemoval(operation, { ...removal, ...sequence, phase }, error, hookEnd);
        await hookEnd;
        throw reportedError;
    }
}

/** The stages of `runDrainAndRemoval` that run whatever pods the Node has, for the dry run. */
function listTitles(operation: Operation, removal: Removal, sequence: RemovalSequence): string[] {
    const drains = sequence.shouldDrain && operation.inputs.drain.enabled;
    return titlesOf(operation, [
        step(runRemovalPhaseChecks, removal, "cluster"),
        step(runRemovalPhaseChecks, removal, "drain"),
        sequence.begin,
        runOn(sequence.hostToStop, runLeaveBalancer),
        drains && evictionSteps(operation, { drainSlot: operation.heldLock }, "handover"),
        runOn(sequence.hostToStop, runBeforeStop),
        step(runRemovalPhaseChecks, removal, "erase"),
        sequence.leave,
        sequence.finish,
    ]);
}

/** Undoes what is still reversible in the phase that failed, and returns the error to throw. */
async function rollBackRemoval(
    operation: Operation,
    { host, shouldDrain, hostToStop, phase }: Removal & RemovalSequence & { readonly phase: RemovalProgress },
    error: unknown,
    hookEnd: Promise<void> | undefined,
): Promise<unknown> {
    // If leaving failed, k0s may still be running, for example on a controller that is still an etcd member. So undo
    // `hooks.beforeStop`, which may have taken the host out of a load balancer.
    if (phase === "leaving" && hostToStop !== undefined) await bestEffort(runAfterStart(hostToStop));
    if (phase === "leaving" || phase === "left") return error;
    // True if the node was healthy when this operation began.
    const isServing = operation.handover?.isServing === true;
    // The marker shows whether an earlier run began this removal. That run may have drained the node. So the node is
    // returned to service even if the current run has changed nothing.
    const wasInterrupted =
        isServing && host !== undefined && ownershipMarkerOf(host.hostFacts)?.operation?.kind === "remove";
    if (phase === "checking" && !wasInterrupted) return error;
    const outOfService: OutOfServiceState = {
        stoppedHost: phase === "stopping" || wasInterrupted ? hostToStop : undefined,
        isDrained: shouldDrain,
        // A healthy node stays in the cluster, so delete the record that says its removal has begun.
        clearRecord: isServing && step(undoRemovalRecord, host),
    };
    return returnToServiceOnError(operation, error, outOfService, hookEnd);
}
