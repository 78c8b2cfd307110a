/**
 * Updates an existing node in place (safety.md 36).
 *
 * A harmless change, such as a new label, is simply applied. An upgrade, a restart or a maintenance (the user's
 * commands and a reboot) can break the node. Such a change runs as a "turn", this node's part of a rolling update:
 *
 * - `prepareTurn` notes which health checks pass before the change (the "baseline"), and takes a backup if needed.
 * - `beginTurn` records the turn on the host and in annotations, so that a later run can resume it. It then drains.
 * - `changeNode` applies the changes, which the plan lists in `sequence`.
 * - `relabelAndUncordon` updates labels and taints, and uncordons the Node.
 * - `finishTurn` waits for the node and its workloads to recover, and clears the record.
 *
 * A `pipeline` runs a list of steps in order, and skips `false` and `undefined`. `step(f, x)` calls `f(operation, x)`.
 * `around(wrapper, steps)` runs steps inside a wrapper. `runOn(other, steps)` passes them `other` as the operation.
 */
import { MkeError } from "../basics/errors";
import { bestEffort } from "../basics/best-effort";
import { CORDON_ANNOTATION } from "../decide/host/names";
import { hasDrainTaint } from "../decide/host/taints";
import { podNetworkDrift } from "../decide/host/pod-network";
import { causesDisruption, blockingWorkOf, withoutRepairs } from "../decide/plans/change-sequence";
import { ownershipMarkerOf } from "../decide/state/identity";
import type { NodeUpdate } from "../decide/tasks/update";
import { acceptDegradedAdvice } from "../model/health";
import { findNodeByName } from "../model/node-lookup";
import type { TurnKind } from "../model/rollout-turn";
import { checkVersions, refuseDuringVersionChange } from "../stages/checks/check-versions";
import { checkExternalAddress } from "../stages/checks/external-address";
import { waitForBalancerRotation } from "../stages/checks/load-balancer-rotation";
import { takeBaseline } from "../stages/health/baseline";
import { hasUpgradeHooks } from "../stages/health/node-pods";
import { hasHook, runAfterUpgrade, runBeforeUpgrade } from "../stages/hooks";
import { runVerification, waitForCommands } from "../stages/maintenance/commands";
import { completeMaintenance, recordMaintenance, recordRemovedMaintenanceId } from "../stages/maintenance/progress";
import { backUpBefore, backUpBeforeUpgrade } from "../stages/membership/backup";
import { cordonNode } from "../stages/node/drain-node";
import { reconcileLabels, reconcileTaints } from "../stages/node/mark-node";
import { waitForPendingChecks } from "../stages/node/wait-for-node";
import type { HostOperation } from "../stages/operation";
import { recordRolloutTurn, releaseRolloutTurn } from "../stages/record-update";
import { completeUpgrade, hasUnfinishedUpgrade, recordUpgrade } from "../stages/upgrade/progress";
import { runUpdateChecks, type UpdateContext, updateContextOf, withComparedSettings } from "./update-checks";
import { changeNode } from "./change-node";
import { drainForUpdate, withStopHooks, holdPoolSlot } from "./drain";
import { around, runOn, pipeline, step, type Steps } from "./pipeline";
import { registerExistingNode, startsK0s } from "./reconcile-node";
import { awaitWorkloadsAfterStart, awaitWorkloadsAfterRevert } from "../stages/workloads/recovery";
import { recordWorkloads } from "../stages/workloads/record-workloads";
import { returnToService } from "./return-to-service";

export const updateNode = pipeline((operation: HostOperation, plan: NodeUpdate) => {
    const context = updateContextOf(plan);
    return [
        // Both steps run the same check, but only `checkVersions` logs it. The condition means that a change in the
        // program needs a restart or a reboot. `withoutRepairs` leaves out restarts that only fix a broken node.
        causesDisruption(withoutRepairs(plan.sequence), "restart") ? checkVersions : refuseDuringVersionChange,
        step(runUpdateChecks, context),
        // Build the remaining steps only after the checks, which determine whether the new k0s settings need a restart.
        pipeline<HostOperation>(() => buildUpdateSteps(operation, withComparedSettings(operation, context))),
    ];
});

function buildUpdateSteps(operation: HostOperation, context: UpdateContext): Steps<HostOperation> {
    const { maintenance, repair, changes, sequence, isResumed, rollback } = context;
    const { clusterFacts, hostFacts, nodeName } = operation;
    // The kinds of work ("upgrade", "maintenance", "restart") to record as annotations. These annotations block other
    // nodes' updates until this node has recovered.
    const blockingWork = blockingWorkOf(context, sequence);
    const repairsNetwork =
        podNetworkDrift(hostFacts.podNetwork, findNodeByName(clusterFacts.nodes, nodeName)).length > 0;
    // `staleApiServer` is set if the kubelet must be moved off an API server that is down or is being removed.
    const isRepair = repairsNetwork || startsK0s(repair.action) || repair.staleApiServer !== undefined;
    const becomesUnavailable =
        blockingWork.length > 0 || (rollback === undefined && causesDisruption(withoutRepairs(sequence), "restart"));
    // `isResumed` means that an earlier run changed the node, and that the health checks have not passed since.
    const needsTurn = becomesUnavailable || isResumed || isRepair;
    const stopsK0s = causesDisruption(sequence, "restart");
    const mayHaveRestarted = needsTurn || repair.action === "wait-ready";
    // Steps that change the node get this copy of the operation, so that their errors do not say "nothing was changed".
    const startedOperation = {
        ...operation,
        wasAlreadyChanged: operation.wasAlreadyChanged || needsTurn || changes.files,
    };
    // If defined, this makes `changeNode` check the node's health. `onNewNode` restores the annotations and the cordon
    // if the Node was deleted and registered again during a maintenance. The `false` is `isFirstChange`.
    const verification = needsTurn
        ? { onNewNode: [step(recordRolloutTurn, blockingWork, { isFirstChange: false }), context.drain && cordonNode] }
        : undefined;
    const changeSteps = [
        // If k0s will stop, run the user's `beforeStop` hook first.
        withStopHooks<HostOperation>(stopsK0s ? startedOperation : undefined, step(changeNode, context, verification)),
        step(relabelAndUncordon, context),
    ];
    const turnSteps = [
        step(prepareTurn, context),
        around<HostOperation>(
            (_, run) => withResumeAdvice(operation, blockingWork, run),
            runOn(startedOperation, [
                step(beginTurn, context, blockingWork),
                changeSteps,
                // If an unfinished maintenance is postponed, the node stays cordoned and its turn stays open.
                !context.staysInMaintenance && step(finishTurn, context, blockingWork),
            ]),
        ),
    ];
    return [
        // Warn if the API's external address would not work while this controller is stopped.
        stopsK0s && step(checkExternalAddress, "stop"),
        // A harmless change needs no turn. `repair.uncordon` means that an interrupted removal left the Node cordoned.
        !needsTurn && runOn(startedOperation, [changeSteps, repair.uncordon && awaitWorkloadsAfterRevert]),
        // `holdPoolSlot` waits until `pool.maxUnavailable` allows another node to be unavailable.
        needsTurn && (becomesUnavailable ? around<HostOperation>(holdPoolSlot, turnSteps) : turnSteps),
        // "nothing": the host has already completed this maintenance, and only the Pulumi state is out of date.
        maintenance?.nextStep === "nothing" && step(completeMaintenance, maintenance),
        () => recordRemovedMaintenanceId(operation, changes.previous),
        // Record the node's owner, and register the node with MKE.
        step(registerExistingNode, mayHaveRestarted),
    ];
}

const prepareTurn = pipeline((operation: HostOperation, { upgrade, sequence, changes }: UpdateContext) => {
    const { kind, clusterFacts } = operation;
    const runsHook = upgrade?.restart === true && isInService(operation) && hasHook(operation, "beforeUpgrade");
    const isOnlyController = kind === "controller" && clusterFacts.members.length === 1;
    return [
        step(takeBaseline, { isUpgrade: upgrade !== undefined || hasUnfinishedUpgrade(operation) }),
        // Save the baseline first, because the hook may break the node and then fail. `[]` sets no annotations yet, and
        // The hook may take a long time, so check for Ctrl-C again afterwards.
        runsHook && [
            step(recordRolloutTurn, [], { isFirstChange: true }),
            runBeforeUpgrade,
            () => operation.throwIfStopped?.(),
        ],
        // Back up before changing the cluster, so that the backup contains no cordon and no unfinished turn.
        upgrade?.isFirstController
            ? step(backUpBeforeUpgrade, changes.previous)
            : isOnlyController && causesDisruption(sequence, "reboot") && step(backUpBefore, "reboot"),
    ];
});

const beginTurn = pipeline(
    ({ inputs, hostFacts }: HostOperation, context: UpdateContext, blockingWork: readonly TurnKind[]) => {
        const { upgrade, maintenance } = context;
        // The marker is pulumi-mke's state file on the host. `current` is a maintenance that an earlier run began.
        const { current: currentMaintenance } = ownershipMarkerOf(hostFacts)?.maintenance ?? {};
        // That maintenance gets a `bootId` once its commands succeed.
        const mayCommandsBeRunning = currentMaintenance !== undefined && currentMaintenance.bootId === undefined;
        // Only a plain restart has recorded nothing before `recordRolloutTurn`.
        const isFirstChange = blockingWork.includes("restart");
        return [
            upgrade && step(recordUpgrade, upgrade),
            maintenance?.nextStep === "commands" && recordMaintenance,
            step(recordRolloutTurn, blockingWork, { isFirstChange }),
            blockingWork.includes("maintenance") && mayCommandsBeRunning && waitForCommands,
            // Record the workloads even without a drain, because a reboot stops their pods too.
            context.drain
                ? drainForUpdate
                : causesDisruption(context.sequence, "reboot") && step(recordWorkloads, inputs.drain.enabled),
        ];
    },
);

const relabelAndUncordon = pipeline((operation: HostOperation, context: UpdateContext) => {
    const { clusterFacts, hostFacts, nodeName } = operation;
    // An interrupted turn or removal may have run the `beforeStop` hook. Setting `stoppedHost` below runs the
    // `afterStart` hook, which undoes the effects of `beforeStop`.
    const wasInterrupted = context.isResumed || ownershipMarkerOf(hostFacts)?.operation !== undefined;
    const { previous, labels, taints } = context.changes;
    const isTainted = hasDrainTaint(findNodeByName(clusterFacts.nodes, nodeName));
    return [
        labels && step(reconcileLabels, previous.labels),
        taints && step(reconcileTaints, previous.taints),
        step(returnToService, {
            stoppedHost: causesDisruption(context.sequence, "restart") || wasInterrupted ? operation : undefined,
            isDrained: !context.staysInMaintenance && (context.drain || context.repair.uncordon || isTainted),
        }),
    ];
});

/** Verifies the node and ends its turn. Runs after the uncordon, because these steps may wait for pods on this node. */
const finishTurn = pipeline((operation: HostOperation, context: UpdateContext, blockingWork: readonly TurnKind[]) => {
    const maintenance = blockingWork.includes("maintenance") ? context.maintenance : undefined;
    const endsUpgrade = context.upgrade !== undefined || hasUnfinishedUpgrade(operation);
    const { changes, repair } = context;
    // "release" means that the program has abandoned an unfinished maintenance.
    const isMaintenanceAbandoned = maintenance?.nextStep === "release";
    const mayHaveStoppedPods = context.drain || context.isResumed || causesDisruption(context.sequence, "reboot");
    const healthCheckSteps = ({ followsHook }: { readonly followsHook: boolean }): Steps<HostOperation> => {
        const healthCheck = step(waitForPendingChecks, {
            followsHook,
            mayLoseDaemonSetPods: changes.labels || changes.taints,
        });
        return context.drain || repair.uncordon ? around(cordonIfBroken, healthCheck) : healthCheck;
    };
    return [
        // With upgrade hooks, do not check health yet: `beforeUpgrade` may have paused something that only
        // `afterUpgrade` resumes.
        !(endsUpgrade && hasUpgradeHooks(operation)) &&
            healthCheckSteps({ followsHook: hasHook(operation, "afterStart") }),
        waitForBalancerRotation,
        endsUpgrade && hasHook(operation, "afterUpgrade") && [runAfterUpgrade, healthCheckSteps({ followsHook: true })],
        // After an abandoned maintenance, workloads that do not recover cause only a warning.
        mayHaveStoppedPods && step(awaitWorkloadsAfterStart, !isMaintenanceAbandoned),
        endsUpgrade && completeUpgrade,
        maintenance && [!isMaintenanceAbandoned && runVerification, step(completeMaintenance, maintenance)],
        step(releaseRolloutTurn, blockingWork),
    ];
});

/** Cordons the Node again if its system pods fail the health check, so that no further pods are scheduled on it. */
async function cordonIfBroken(operation: HostOperation, run: () => Promise<void>): Promise<void> {
    try {
        await run();
    } catch (error) {
        if (error instanceof MkeError && error.topic === "system-pods")
            await bestEffort(operation.heldLock.assertHeld().then(() => cordonNode(operation)));
        throw error;
    }
}

/**
 * False if an interrupted upgrade left the node down or drained. `beforeUpgrade` is then skipped, because a hook that
 * waits for healthy storage, for example, could never pass.
 */
function isInService({ hostFacts, clusterFacts, nodeName }: HostOperation): boolean {
    const { annotations = {} } = findNodeByName(clusterFacts.nodes, nodeName) ?? {};
    return hostFacts.status.state === "responding" && !(CORDON_ANNOTATION in annotations);
}

const UNDO_MAINTENANCE_ADVICE =
    "Commands under a new `maintenance.id` run on this node first. Removing `maintenance` returns it to service as it is, once it is healthy.";

/** Adds advice on resuming or undoing the turn to an error from `run`. An error's `topic` is its runbook section. */
async function withResumeAdvice(
    operation: HostOperation,
    work: readonly TurnKind[],
    run: () => Promise<void>,
): Promise<void> {
    try {
        await run();
    } catch (cause) {
        if (!(cause instanceof MkeError)) throw cause;
        const { nodeName } = operation;
        const resumeAdvice = `The rollout has stopped at ${nodeName}. Fix the cause and run \`pulumi up\` to resume, or replace the node.`;
        let error = cause;
        if (work.includes("upgrade"))
            error = cause.withAddedAdvice(`${resumeAdvice} ${revertUpgradeAdvice(operation)}`, "upgrade-failed");
        else if (work.includes("maintenance"))
            error = cause.withAddedAdvice(`${resumeAdvice} ${UNDO_MAINTENANCE_ADVICE}`, "maintenance-failed");
        else if (work.includes("restart")) error = cause.withAddedAdvice(resumeAdvice);
        if (cause.topic === "workloads") throw cause.withAddedAdvice(resumeAdvice);
        throw cause.topic === "system-pods" ? error.withAddedAdvice(acceptDegradedAdvice(nodeName)) : error;
    }
}

function revertUpgradeAdvice({ kind, clusterFacts }: HostOperation): string {
    return kind === "controller" && clusterFacts.members.length <= 2
        ? "While this controller is down there is no API, so it must be repaired on the host first."
        : "If no other node was upgraded, reverting `k0s.version` rolls this one back, provided that its data is still compatible.";
}
