/**
 * The part of a controller's update that concerns the whole cluster (safety.md 39). Suppose that c1 and c2 have restarted
 * with a new setting while c3 led. The setting takes effect only when c3 restarts. Pulumi has finished with c1 and c2 by
 * then, so c3's update restarts them again: to undo the setting if it is harmful, or so that their kubelets load it.
 *
 * All of this runs under the control plane's lock, which c3's update holds.
 */
import { isDeepStrictEqual } from "node:util";
import { bestEffort } from "../basics/best-effort";
import { isFailure, reasonOf, RefusedError } from "../basics/errors";
import { shortList } from "../basics/text";
import { settleEffects } from "../effects";
import { withRollbackLock } from "../lock/rollback-lock";
import { compareSettingValues, namesWithEffect, refuseFixedSettings } from "../model/settings/changes";
import { isOutage } from "../decide/settings/cluster-checks";
import { commonSettings, isComponentSetting } from "../decide/settings/common-settings";
import { inputsBeforeEdit, inputsWithSettings } from "../decide/settings/revert";
import { listPendingSettings, listSettingsToLoad } from "../decide/settings/workers";
import { adviseOnChanges } from "../decide/settings/write-outage";
import { isInOutage, newWatch } from "../decide/settings/write-watch";
import { ownershipMarkerOf } from "../decide/identity/identity";
import { lastGoodSettingsOf, settingsWithVariables } from "../decide/tasks/changes";
import { acceptDegradedAdvice } from "../model/waivers";
import { isReconfiguration, type OperationRecord, RECONFIGURE } from "../model/host";
import type { NodeInputs } from "../model/inputs";
import type { RestorePoint } from "../model/settings/restore-point";
import { minorsBehind } from "../model/versions/k0s-version";
import { previewsLive, recoveryCommand } from "../model/program/preview-mode";
import { measureBalancerRotation, waitForBalancerRotation } from "../stages/checks/load-balancer-rotation";
import { checkWorkerProfile } from "../stages/checks/worker-config";
import { requireReferencedFiles } from "../stages/files/files-in-use";
import { writeManagedFiles } from "../stages/files/managed-files";
import { waitForWorkingCluster, observeHarm } from "../stages/health/cluster-trial";
import { waitForProcesses } from "../stages/health/processes";
import { requireWrites } from "../stages/health/writes";
import { waitForMkeDefragmentation } from "../stages/mke/leaving-controller";
import { updateMkeHostFlags } from "../stages/mke/update-mke-config";
import { reconcileControlPlaneTaint } from "../stages/node/mark-node";
import {
    addPendingSettings,
    clearPendingSettings,
    markPendingSettings,
    unmarkPendingSettings,
} from "../stages/node/pending-settings";
import { waitForKubelet } from "../stages/node/wait-for-kubelet";
import { throwIfNodeRenamed, waitForNode } from "../stages/node/wait-for-node";
import { type HostOperation, newProgress, runsWorkloads } from "../stages/operation";
import { buildOperationRecord, captureAppliedSettings, recordReconfigure } from "../stages/record-operation";
import { compareSettings } from "../stages/service/dry-run-reconfigure";
import type { ReconfigurePlan } from "../stages/service/plan-reconfigure";
import { describeKeptRelease, listProtectedCharts } from "../stages/service/helm-takeovers";
import {
    requireRestartable,
    restartWithNewSettings,
    rewriteDynamicConfig,
} from "../stages/service/reconfigure-service";
import { withSufficientQuota } from "../stages/service/restore-point";
import { commandDeadline } from "../stages/timing";
import { REMOVALS_STAY, runsNewVersion } from "../stages/upgrade/settings";
import { runSteps, step } from "./pipeline";
import {
    ENCRYPTION_STAYS,
    RESTART_ONLY_PLAN,
    announceRollback,
    mayBeCausedBySettings,
    restartOrRollBack,
    writeSettings,
} from "./reconfigure-node";
import { runStopHooks, waitForK0sAfterRestart } from "./restart";
import { returnToService } from "./return-to-service";
import { type PhaseFailure, runChangePhases } from "./run-phases";
import { prepareToStop } from "./switch-version";
import type { UpdateContext } from "./update-checks";
import { reprobe } from "../stages/reprobe";
import { settingsOf } from "../decide/host/applied-inputs";

/** Whether the update changes a controller's settings, or finishes such a change. */
export function changesControllerSettings(
    { kind, hostFacts }: HostOperation,
    { reconfigure: { value: plan } }: UpdateContext,
): boolean {
    if (kind !== "controller" || plan === undefined) return false;
    return (
        plan.restart || plan.dynamicConfig !== undefined || isReconfiguration(ownershipMarkerOf(hostFacts)?.operation)
    );
}

/** Marks the Nodes for the settings that kubelets load. The last controller of the run restarts the marked controllers. */
export async function spreadToKubelets(
    operation: HostOperation,
    { reconfigure: { value: plan }, upgrade }: UpdateContext,
): Promise<void> {
    const { cluster, clusterFacts, nodeName, peers } = operation;
    const isLast = !peers.hasPendingControllers();
    const names = namesWithEffect(plan?.changes ?? [], "workers");
    // While the last controller restarted, another one led, and published the new settings for it.
    const hasLoaded =
        isLast && plan?.restart === true && plan.dynamicConfig === undefined && clusterFacts.members.length > 1;
    const loaded = hasLoaded ? [nodeName] : [];
    // Only upgraded controllers publish the settings for a new minor version, so its kubelets have started with them.
    if (upgrade && minorsBehind(upgrade.from, upgrade.to) > 0 && hasPublishedBeforeRestart(plan)) {
        const upgraded = clusterFacts.nodes.filter(
            ({ kubeletVersion = upgrade.from }) => minorsBehind(kubeletVersion, upgrade.to) === 0,
        );
        loaded.push(nodeName, ...upgraded.map(({ name }) => name));
    }
    if (names.length > 0) await markPendingSettings(operation, names, loaded);
    if (!isLast) return;
    // The only controller's kubelet has started with what an abandoned edit had published.
    if (plan?.isLastGood === true && clusterFacts.members.length === 1) {
        const abandoned = plan.settings.flatMap((attempt) =>
            compareSettingValues({ k0sConfig: attempt.k0sConfig }, operation.inputs),
        );
        await addPendingSettings(operation, await cluster.kube.node(nodeName), namesWithEffect(abandoned, "workers"));
    }
    const self = { ...operation, open: () => withFreshHostFacts(operation) };
    for (const { inputs, ...controller } of [...peers.listControllers(), self].filter(runsWorkloads)) {
        const node = await cluster.kube.node(controller.nodeName);
        if (node === undefined || listPendingSettings(node).length === 0) continue;
        const opened = await controller.open();
        const toLoad = listSettingsToLoad(node, inputs, opened.hostFacts.units.controller?.args ?? []);
        if (toLoad.length === 0) continue;
        if (opened.keepsRunning === true) {
            const what = `${opened.nodeName} must restart to load ${shortList(toLoad)}`;
            operation.log.warn(`${what}, which this run has not announced: run ${recoveryCommand(inputs)}`);
            continue;
        }
        await checkWorkerProfile(opened);
        await waitForMkeDefragmentation(opened);
        await restartController(opened, { isOutage: false, awaitsNode: true });
        await clearPendingSettings(opened, node);
    }
}

/** False if the kubelets' settings reach the ClusterConfig object only after the restart. */
function hasPublishedBeforeRestart(plan: ReconfigurePlan | undefined): boolean {
    if (plan?.dynamicConfig === undefined) return true;
    const names = namesWithEffect(plan.changes, "workers");
    return plan.common?.lacksComponentSettings === false && names.every(isComponentSetting);
}

interface RestartOptions {
    readonly isOutage: boolean;
    readonly awaitsNode: boolean;
    /** Set while writes fail. The usual checks then cannot pass until the last controller has its old settings. */
    readonly point?: RestorePoint | undefined;
}

/** Restarts a controller outside its own turn, with the same precautions. An outage skips the waits for the load balancer. */
async function restartController(controller: HostOperation, options: RestartOptions): Promise<void> {
    const baseline = options.isOutage ? {} : await measureBalancerRotation(controller);
    // The watch disarms the alarm, which can keep the API server from starting.
    const writeWatch = options.point && newWatch(options.point, { isRestored: true });
    const operation = { ...controller, progress: { ...newProgress(), baseline, writeWatch } };
    throwIfNodeRenamed(operation);
    const phases = {
        changing: [
            [step(runStopHooks, options), prepareToStop],
            writeWatch
                ? [
                      step(restartWithNewSettings, { stopped: false }, () => undefined),
                      () => bestEffort(waitForK0sAfterRestart(operation)),
                  ]
                : [
                      step(restartOrRollBack, RESTART_ONLY_PLAN, { stopped: false }),
                      [waitForProcesses, waitForKubelet, options.awaitsNode && waitForNode],
                  ],
        ],
        returning: step(returnToService, { stoppedHost: operation, isDrained: false }),
        verifying: waitForBalancerRotation,
    };
    const failure = await runChangePhases(operation, phases, { stopsK0s: true, uncordons: false });
    if (failure !== undefined) throw failure.error;
}

async function withFreshHostFacts(operation: HostOperation): Promise<HostOperation> {
    return { ...operation, hostFacts: await reprobe(operation) };
}

/**
 * Handles a failed phase. Even if only this controller's own checks have failed, the cause may be a setting that its
 * restart has brought into effect through another controller. Returns the error to throw.
 */
export async function revertIfClusterIsHarmed(
    operation: HostOperation,
    update: UpdateContext,
    { phase, error }: PhaseFailure,
): Promise<unknown> {
    const { value: trial } = update.trial;
    const { writeWatch: watch } = operation.progress;
    // If its own rollback was impossible, so are the others. If that has not helped, another controller has the setting too.
    if (isInOutage(watch))
        return watch?.isRestored && operation.peers.listControllers().length > 0
            ? revertHarmfulSettings(operation, update, error)
            : error;
    if (phase === "checkingCluster") return revertHarmfulSettings(operation, update, error);
    if (trial === undefined || !isFailure(error) || !["changing", "verifying"].includes(phase)) return error;
    // A refusal has kept k0s from loading the settings, or would forbid their rollback too.
    if (phase === "changing" && isFailure(error, "refused")) return error;
    // A Node that is still drained keeps system pods from rolling out, whatever the settings.
    if (update.drain) return error;
    // Without the API, nothing can be checked or restarted.
    if ((await bestEffort(operation.cluster.kube.isReady("/readyz"))) !== true) return error;
    try {
        await waitForWorkingCluster(operation, trial, { isRecovery: false });
        return error;
    } catch (harm) {
        if (!mayBeCausedBySettings(harm)) return error;
        operation.log.warn(reasonOf(error));
        return revertHarmfulSettings(operation, update, harm);
    }
}

/**
 * Undoes the edit on every controller that has it, because any of them may lead later. Returns `harm`, with advice on
 * the outcome.
 */
async function revertHarmfulSettings(changed: HostOperation, update: UpdateContext, harm: unknown): Promise<unknown> {
    const operation = withRollbackLock(changed);
    const {
        trial: { value: trial },
        changes: { settings, previous },
        reconfigure,
    } = update;
    if (trial === undefined || settings === undefined || !mayBeCausedBySettings(harm)) return harm;
    const controllers = operation.peers.listControllers("queued");
    const hosts = [operation.inputs, ...operation.inputs.cluster.controllers].map(({ host }) => host);
    const command = previewsLive(operation.inputs) ? "pulumi up" : "pulumi up --refresh";
    const waiver = acceptDegradedAdvice("To apply the settings without this check", hosts, command);
    // The next run starts at the first controller, which this annotation would block.
    const releaseTurn = (): Promise<void> => settleEffects(operation, "rolled-back");
    // The old settings are the ones that have broken the cluster.
    if (trial.inherited.length > 0 || trial.isUndo) {
        if (trial.isUndo) await bestEffort(settleEffects(operation, "unrecovered"));
        await bestEffort(releaseTurn());
        return harm.withAddedAdvice(
            `An earlier change of settings left the cluster like this, so nothing was rolled back.\nAnother controller may still have that change: run ${recoveryCommand(operation.inputs)}.\n${waiver}`,
        );
    }
    const common = runsNewVersion(operation, update) ? reconfigure.value?.common : undefined;
    if (common?.isDesired === true) return harm.withAddedAdvice(`Nothing was rolled back. ${REMOVALS_STAY}\n${waiver}`);
    const ownInputs = inputsWithSettings(
        operation.inputs,
        common && !operation.progress.hasRestoredBinary
            ? common.settings
            : lastGoodSettingsOf(operation.hostFacts, settings),
        previous.files,
    );
    const reverted: string[] = [];
    const { writeWatch: watch } = operation.progress;
    const rejectsWrites = isInOutage(watch);
    const nextStep = watch?.point.changes.length ? adviseOnChanges(watch.point) : "Correct or revert the edit.";
    const advice = harm.message.includes(nextStep) ? "" : `\n${nextStep}`;
    const postponed: (() => Promise<void>)[] = [];
    const write = async (action: () => Promise<void>): Promise<unknown> =>
        rejectsWrites ? postponed.push(action) : action();
    try {
        const isUrgent =
            rejectsWrites || isOutage((await bestEffort(observeHarm(operation, trial))) ?? {}, trial.nodeNames);
        const options = { isOutage: isUrgent, awaitsNode: false, point: rejectsWrites ? watch?.point : undefined };
        await write(await revertController(await withFreshHostFacts(operation), ownInputs, options));
        reverted.push(operation.nodeName);
        await write(releaseTurn);
        for (const peer of controllers) {
            const before = inputsBeforeEdit(peer, { ...operation, previousInputs: ownInputs });
            const kept =
                common && commonSettings(settingsWithVariables(before), [settingsOf(peer.inputs)], peer.inputs);
            const inputs = kept ? inputsWithSettings(before, kept, {}) : before;
            if (isDeepStrictEqual(settingsOf(inputs), settingsOf(peer.inputs))) continue;
            // The load balancer must not lose its last target, so the first controller must be back in it by now.
            if (isUrgent && reverted.length === operation.clusterFacts.members.length - 1)
                await bestEffort(waitForBalancerRotation(operation));
            await write(await revertController(withRollbackLock(await peer.open()), inputs, options));
            reverted.push(peer.nodeName);
        }
        operation.progress.writeWatch = watch && newWatch(watch.point, { isRestored: true });
        if (rejectsWrites) await runSteps(operation, [requireWrites, postponed]);
        await unmarkPendingSettings(operation, namesWithEffect(reconfigure.value?.changes ?? [], "workers"));
        await waitForWorkingCluster(operation, trial, { isRecovery: true }).catch(async (error: unknown) => {
            await bestEffort(settleEffects(operation, "unrecovered"));
            throw error;
        });
    } catch (error) {
        const outcome = `The rollback reached ${shortList(reverted) || "no controller"}, and the cluster has not recovered: ${reasonOf(error)}.`;
        return harm.withAddedAdvice(`${outcome}${advice} Then run ${recoveryCommand(operation.inputs)}.`);
    }
    const kept = ((await bestEffort(listProtectedCharts(operation))) ?? [])
        .filter(({ isEmpty }) => isEmpty)
        .map(({ release }) => `\nAlso after a revert, ${describeKeptRelease(release)}.`);
    if (reconfigure.value?.encryptedRollbackFiles !== undefined) kept.push(`\n${ENCRYPTION_STAYS}`);
    if (common !== undefined) kept.push(`\n${REMOVALS_STAY}`);
    return harm.withAddedAdvice(
        `The old settings were restored on ${shortList(reverted)}, and the cluster works again.${kept.join("")}${advice}${watch?.isRestored ? "" : `\n${waiver}`}`,
    );
}

/**
 * The record stays in the lock and the marker, so that the next run updates the controller, and knows which settings
 * worked. Returns the remaining steps, which write through the API.
 */
async function revertController(
    changed: HostOperation,
    inputs: NodeInputs,
    options: RestartOptions,
): Promise<() => Promise<void>> {
    const operation = { ...changed, inputs };
    const harmful = settingsWithVariables(changed.inputs);
    const plan = await compareSettings(operation, harmful);
    if (plan === undefined) return () => Promise.resolve();
    // A Service range needs no permission to be widened, so it needs none to return.
    const refusal = refuseFixedSettings(
        plan.changes.filter(({ mayWiden }) => mayWiden !== true),
        operation.permittedSettings,
    );
    if (refusal !== undefined) throw new RefusedError(refusal);
    const record: OperationRecord = {
        ...buildOperationRecord(operation, RECONFIGURE),
        isReverted: true,
        settings: [settingsOf(inputs), settingsOf(changed.inputs)],
    };
    const config =
        plan.config && (await withSufficientQuota(operation, plan.config, operation.clusterFacts.etcdSpace?.size));
    const hasDroppedFiles = Object.keys(inputs.files).some((path) => !(path in changed.inputs.files));
    await runSteps(operation, [
        requireRestartable,
        step(recordReconfigure, { ...record, restart: plan.restart }),
        hasDroppedFiles && writeManagedFiles,
        plan.config && (() => requireReferencedFiles(operation, plan.config, commandDeadline())),
        plan.dynamicConfig && step(rewriteDynamicConfig, plan.dynamicConfig),
        step(writeSettings, { ...plan, config }),
        plan.restart && announceRollback,
        plan.restart && step(restartController, options),
        () => captureAppliedSettings(operation, commandDeadline()),
    ]);
    return () =>
        runSteps(operation, [
            step(reconcileControlPlaneTaint, harmful),
            step(recordReconfigure, { ...record, restart: false, isRolledBack: true }),
            plan.mkeHostChange && step(updateMkeHostFlags, plan.mkeHostChange),
        ]);
}
