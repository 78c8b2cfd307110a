/**
 * Updates an existing node in place (safety.md 36):
 *
 * check → prepare → record → drain → change → return to service → verify the node → check the cluster → finish
 *
 * update-phases.ts has the steps of each phase, and run-phases.ts runs them.
 */
import { bestEffort } from "../basics/best-effort";
import { isFailure } from "../basics/errors";
import { causesDisruption, withoutRepairs } from "../decide/rollout/change-sequence";
import type { NodeUpdate } from "../decide/tasks/update";
import { acceptNodeAdvice } from "../model/waivers";
import { checkVersions, refuseDuringVersionChange } from "../stages/checks/check-versions";
import { checkExternalAddress } from "../stages/checks/external-address";
import { completeMaintenance, recordRemovedMaintenanceId } from "../stages/maintenance/progress";
import type { HostOperation } from "../stages/operation";
import { repairNextStart } from "../stages/service/repair-next-start";
import { discardRestorePointIfRecovered } from "../stages/service/restore-point";
import { needsDrainForContainerd } from "../stages/upgrade/container-runtime";
import { settingsPlanOf } from "../stages/upgrade/settings";
import { action } from "../stages/stage";
import { requireAnnouncedRestart } from "./announced-restart";
import { revertIfClusterIsHarmed } from "./cluster-settings";
import { runUpdateChecks, updateContextOf } from "./update-checks";
import { holdPoolSlot } from "./drain";
import { around, pipeline, step, StepResult, runSteps, titlesOf } from "./pipeline";
import { registerExistingNode } from "./reconcile-node";
import { rollBackIfWritesFail } from "./reconfigure-node";
import { CHANGE_PHASES, runChangePhases } from "./run-phases";
import { type CheckedUpdate, checkedUpdateOf, phasesOf } from "./update-phases";

export const updateNode = pipeline((operation: HostOperation, plan: NodeUpdate) => {
    const context = updateContextOf(plan);
    const drain = new StepResult(plan.drain && plan.maySkipDrain !== true);
    return [
        // Both steps run the same check, but only `checkVersions` logs it. The condition means that a change in the
        // program needs a restart or a reboot. `withoutRepairs` leaves out restarts that only fix a broken node.
        causesDisruption(withoutRepairs(plan.sequence), "restart") ? checkVersions : refuseDuringVersionChange,
        // The checks read the files that this step restores.
        plan.repair.nextStart && step(repairNextStart, { ...plan.repair.nextStart, applied: plan.changes.previous }),
        step(runUpdateChecks, context),
        plan.maySkipDrain && plan.upgrade && drain.captureFrom(needsDrainForContainerd, plan.upgrade),
        // Only the checks determine whether the new k0s settings need a restart, and a patch release a drain.
        pipeline<HostOperation>(() =>
            step(applyUpdate, checkedUpdateOf(operation, { ...context, drain: drain.value })),
        ),
    ];
});

const applyUpdate = pipeline((operation: HostOperation, update: CheckedUpdate) => {
    const { maintenance, changes, repair } = update;
    const phases = step(action(runPhases, listTitles), update);
    return [
        () => requireAnnouncedRestart(operation, update),
        // Warn if the API's external address would not work while this controller is stopped.
        update.stopsK0s && step(checkExternalAddress, "stop"),
        // `holdPoolSlot` waits until `pool.maxUnavailable` allows another node to be unavailable.
        update.becomesUnavailable ? around<HostOperation>(holdPoolSlot, phases) : phases,
        // "nothing": the host has already completed this maintenance, and only the Pulumi state is out of date.
        maintenance?.nextStep === "nothing" && step(completeMaintenance, maintenance),
        () => recordRemovedMaintenanceId(operation, changes.previous),
        // Record the node's owner, and register the node with MKE.
        step(registerExistingNode, update.needsTurn || repair.action === "wait-ready"),
    ];
});

async function runPhases(unchanged: HostOperation, update: CheckedUpdate): Promise<void> {
    const steps = phasesOf(unchanged, update);
    await runSteps(unchanged, steps.preparing);
    // From here on, errors must not say "nothing was changed".
    const wasAlreadyChanged = unchanged.wasAlreadyChanged || update.needsTurn || update.changes.files;
    const operation = { ...unchanged, wasAlreadyChanged };
    const uncordons = update.drain || update.repair.uncordon;
    const failure = await runChangePhases(operation, steps, { stopsK0s: update.stopsK0s, uncordons });
    if (failure === undefined) return;
    const cause = await rollBackIfWritesFail(operation, settingsPlanOf(operation, update), failure.error);
    const error = await revertIfClusterIsHarmed(operation, update, { ...failure, error: cause });
    await bestEffort(discardRestorePointIfRecovered(operation));
    throw withResumeAdvice(operation, update, error);
}

function listTitles(operation: HostOperation, update: CheckedUpdate): string[] {
    const steps = phasesOf(operation, update);
    return titlesOf(operation, [steps.preparing, CHANGE_PHASES.map((phase) => steps[phase])]);
}

const UNDO_MAINTENANCE_ADVICE =
    "Commands under a new `maintenance.id` run on this node first. Removing `maintenance` returns it to service as it is, once it is healthy.";

/** Adds advice on resuming or undoing the turn. */
function withResumeAdvice(
    operation: HostOperation,
    { needsTurn, blockingWork: work }: CheckedUpdate,
    cause: unknown,
): unknown {
    if (!needsTurn || !isFailure(cause)) return cause;
    const { nodeName } = operation;
    const resumeAdvice = `The rollout has stopped at ${nodeName}. Fix the cause and run \`pulumi up\` to resume, or replace the node.`;
    let error = cause;
    if (work.includes("upgrade"))
        error = cause.withAddedAdvice(`${resumeAdvice}\n${revertUpgradeAdvice(operation)}`, {
            topic: "upgrade-failed",
        });
    else if (work.includes("maintenance"))
        error = cause.withAddedAdvice(`${resumeAdvice}\n${UNDO_MAINTENANCE_ADVICE}`, { topic: "maintenance-failed" });
    // A failure of new settings has advice of its own, and replacing the node would not help.
    else if (work.includes("restart") && cause.concern !== "k0s-settings") error = cause.withAddedAdvice(resumeAdvice);
    if (cause.concern === "workloads") return cause.withAddedAdvice(resumeAdvice);
    return cause.concern === "system-pods" ? error.withAddedAdvice(acceptNodeAdvice(nodeName)) : error;
}

function revertUpgradeAdvice({ kind, clusterFacts, progress }: HostOperation): string {
    if (progress.hasRestoredBinary) return "If no other node was upgraded, you can revert `k0s.version` instead.";
    return kind === "controller" && clusterFacts.members.length <= 2
        ? "While this controller is down there is no API, so it must be repaired on the host first."
        : "If no other node was upgraded, reverting `k0s.version` rolls this one back, provided that its data is still compatible.";
}
