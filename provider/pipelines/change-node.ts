/**
 * One update of a node can combine several changes, such as new files, a k0s upgrade and a reboot. This file applies
 * them in order. Each step that starts k0s also verifies the node's health, so that a failure is attributed to the
 * change that caused it.
 *
 * The functions return lists of steps, in which `false` and `undefined` are skipped (see pipeline.ts). They read these
 * parts of the update's plan, the `UpdateContext`:
 * - `sequence`: the changes to apply, in order.
 * - `changes`: the details of those changes. `changes.previous` holds the inputs of the last successful run.
 *   `changes.settings` is set if the k0s "settings" (flags, taints, k0s.yaml or environment) change. `changes.restart`
 *   is true if the `restartTriggers` input asks for a restart.
 * - `reconfigure.value`: the result of comparing the new settings with the host's files. It lists the files to rewrite,
 *   and is undefined if there is nothing to do.
 * - `repair`: the action that corrects the node's drift, such as "start" for a stopped k0s service.
 * - `isResumed`: an earlier run changed the node, and the node has not passed its health checks since.
 */
import { recover, REFUSAL } from "../basics/errors";
import { findFailingProcesses } from "../decide/host/processes";
import { isNodeWorking } from "../decide/repair/repair-plan";
import { type UpdateStep, causesDisruption, hasChange } from "../decide/rollout/change-sequence";
import { isImageBundle } from "../model/machine/image-bundles";
import { minorsBehind } from "../model/versions/k0s-version";
import { isContainerdDropIn } from "../model/versions/upgrade";
import { warnUnlessCertsRenewed } from "../stages/checks/renewed-certificates";
import { checkCurrentDropIns } from "../stages/files/drop-ins";
import { requireReferencedFiles } from "../stages/files/files-in-use";
import { removeObsoleteFiles, findObsoleteFiles, writeManagedFiles } from "../stages/files/managed-files";
import { hasSavedDropIns } from "../stages/files/saved-drop-ins";
import { waitForProcesses } from "../stages/health/processes";
import { requireWritesAfterReload } from "../stages/health/writes";
import { recordCommandsDone } from "../stages/maintenance/progress";
import { waitForKubelet } from "../stages/node/wait-for-kubelet";
import { waitForNode } from "../stages/node/wait-for-node";
import type { HostOperation } from "../stages/operation";
import { captureAppliedSettings, capturePreviousInputs } from "../stages/record-operation";
import { compareSettings, dryRunReconfigure } from "../stages/service/dry-run-reconfigure";
import { redirectKubelet } from "../stages/service/redirect-kubelet";
import { requireStartable, versionsBeforeStop } from "../stages/service/require-startable";
import { saveRestorePoint } from "../stages/service/restore-point";
import { commandDeadline } from "../stages/timing";
import { swapBinary } from "../stages/upgrade/binary";
import { retireOldBundles } from "../stages/upgrade/image-bundles";
import { settingsPlanOf } from "../stages/upgrade/settings";
import { k0sAfterUpdate, previousControllerHosts, type UpdateContext, withComparedSettings } from "./update-checks";
import { withDropInRollback } from "./drop-in-rollback";
import { drainIfUncordoned, patchHost, rebootIfDue, waitForHost } from "./maintain-host";
import { around, pipeline, StepResult, step, type Steps } from "./pipeline";
import { repairNode } from "./reconcile-node";
import { reconfigureNode, RESTART_ONLY_PLAN } from "./reconfigure-node";
import { waitForK0sAfterRestart, waitForNodeAndProcesses } from "./restart";
import {
    removeObsoleteFilesExcept,
    transferEtcdLeadership,
    removeOldDropIns,
    rollBackUpgrade,
    switchVersion,
    verifyVersionSwitch,
} from "./switch-version";
import { verifyUndrainedUpgrade } from "./verify-upgrade";
import { returnToService } from "./return-to-service";
import { syncManifests } from "../stages/manifests/sync-manifests";

/** If `verification` is given, the node's health is also checked after the last change. */
export const changeNode = pipeline(
    (operation: HostOperation, context: UpdateContext, verification: VerificationSteps | undefined) => {
        const { changes, sequence } = context;
        // A file is "obsolete" if the `files` input no longer lists it. Removing such a file calls for a health check,
        // with two exceptions. Running pods keep their images when an image bundle is removed. Containerd drop-ins are
        // removed earlier, when the new files are written.
        const removesFiles = findObsoleteFiles(operation, changes.previous.files).some(
            (path) => !isImageBundle(path, operation.inputs) && !isContainerdDropIn(path),
        );
        return [
            sequence.map(({ kind }) => STEPS_BY_CHANGE[kind](operation, context)),
            // A restart should renew a controller's certificates.
            changes.restart && warnUnlessCertsRenewed,
            verification && step(verifyLastChange, context, verification, removesFiles),
        ];
    },
);

interface VerificationSteps {
    /** Restores the Node's annotations and cordon, if the Node was deleted and then registered again. */
    readonly onNewNode: Steps<HostOperation>;
}

type ChangeStepsBuilder = (operation: HostOperation, context: UpdateContext) => Steps<HostOperation>;

const STEPS_BY_CHANGE: Readonly<Record<UpdateStep["kind"], ChangeStepsBuilder>> = {
    // Writes the `files` input to the host.
    files: (operation, { changes, isResumed, sequence }) => {
        // The old settings and drop-ins may refer to the files of the last successful run.
        const mayRollBack = changes.settings !== undefined || changes.dropIns || hasSavedDropIns(operation);
        const writeFiles = [
            step(syncManifests, { isJoin: false }),
            writeManagedFiles,
            requireWritesAfterReload,
            // The failed update may have been caused by a file that is now obsolete, so remove such files early.
            isResumed && step(removeObsoleteFilesExcept, changes, () => mayRollBack),
            changes.dropIns && step(removeOldDropIns, changes),
        ];
        // Maintenance commands may have yet to install what the new drop-in needs, such as a snapshotter.
        const trial = { writesDropIns: changes.dropIns, isCheckPostponed: hasChange(sequence, "commands") };
        return [() => saveRestorePoint(operation, changes.previous), step(withDropInRollback, writeFiles, trial)];
    },
    // Upgrades k0s, or rolls back an unfinished upgrade. The same restart applies the new settings, which are compared
    // again because a drain or a hook may have changed the host since the checks.
    version: (_, context) => [
        context.changes.settings && context.reconfigure.captureFrom(compareSettings, context.changes.settings),
        step(changeVersion, context),
    ],
    // Runs the user's `maintenance.commands`, such as OS patches.
    commands: (operation, context) => [
        step(withDropInRollback, patchHost, { writesDropIns: false }),
        // The commands may have created or deleted files. Before a working node restarts, check that k0s has the files
        // that it needs.
        isNodeWorking(context.repair) &&
            around(returnToServiceIfRefused, [
                recheckSettings(context),
                hasChange(context.sequence, "service", "reboot") && [
                    () => requireReferencedFiles(operation, context.reconfigure.value?.config, commandDeadline()),
                    () => checkCurrentDropIns(operation, k0sAfterUpdate(operation, context)),
                    step(requireStartable, { knownVersions: versionsBeforeStop(operation) }),
                ],
            ]),
        () => recordCommandsDone(operation, commandDeadline()),
    ],
    // Applies the new settings and repairs the node, with at most one start of k0s.
    service: (_, context) => {
        const { sequence, repair, changes } = context;
        // The preflight checks computed `reconfigure.value`. That value is still valid if no other change ran first, or
        // if the `commands` steps above have recomputed it.
        const isReconfigurePlanCurrent =
            sequence[0]?.kind === "service" || (hasChange(sequence, "commands") && isNodeWorking(repair));
        // `staleApiServer` is set if the kubelet uses an API server that is unavailable or about to be removed.
        // `redirectKubelet` returns true if it has stopped k0s and pointed the kubelet at another API server.
        const wasRedirected = new StepResult(repair.staleApiServer !== undefined);
        return [
            !isReconfigurePlanCurrent && recheckSettings(context),
            repair.staleApiServer &&
                wasRedirected.captureFrom(redirectKubelet, repair.staleApiServer, previousControllerHosts(changes)),
            step(applySettingsAndRepair, context, wasRedirected),
        ];
    },
    "obsolete-files": (_, { changes }) => step(removeObsoleteFiles, changes.previous.files),
    // Reboots the host if the `maintenance` input requires it.
    reboot: (_, { repair, drain, sequence }) => [
        step(rebootIfDue, drain && hasChange(sequence, "commands") && drainIfUncordoned),
        // A working node reboots last. A broken node reboots earlier in the sequence, so more changes follow.
        !isNodeWorking(repair) && waitForApiAfterBoot,
    ],
};

/** Checks the new settings again, because an earlier step may have replaced the files or the binary that they need. */
function recheckSettings({ changes: { settings }, reconfigure, sequence }: UpdateContext): Steps<HostOperation> {
    return settings && !hasChange(sequence, "version") && reconfigure.captureFrom(dryRunReconfigure, settings);
}

/**
 * With one or two controllers, etcd has no quorum until the rebooted controller is back. Later steps need the
 * Kubernetes API to verify that this operation still holds its lock, which is a Lease.
 */
const waitForApiAfterBoot = pipeline(
    ({ kind, clusterFacts }: HostOperation) =>
        kind === "controller" && clusterFacts.members.length <= 2 && waitForK0sAfterRestart,
);

const changeVersion = pipeline((operation: HostOperation, update: UpdateContext) => {
    const { upgrade, rollback, changes, repair } = update;
    const isStopped = repair.action === "start";
    const settings = settingsPlanOf(operation, update);
    // If the host already has the changed settings, only record them.
    const recordSettings =
        changes.settings && !settings && (() => captureAppliedSettings(operation, commandDeadline()));
    if (rollback !== undefined)
        return [step(rollBackUpgrade, rollback, { changes, settings, isStopped }), recordSettings];
    return (
        upgrade?.restart && [
            step(switchVersion, {
                change: upgrade,
                changes,
                settings,
                verifyOrFallBack: verifyUndrainedUpgrade(update),
                isStopped,
                checksDropIns: !isStopped && minorsBehind(upgrade.from, upgrade.to) === 0,
                // A stopped k0s may not have imported the images of the system pods that still have the old version.
                replaceBinary: [
                    step(swapBinary, upgrade),
                    !isStopped && step(retireOldBundles, changes.previous.files),
                ],
            }),
            recordSettings,
        ]
    );
});

/** Applies the new settings before any repair, because the old settings may be what keeps the service from running. */
const applySettingsAndRepair = pipeline((operation: HostOperation, context: UpdateContext, isRedirected: boolean) => {
    const { changes, repair, sequence } = context;
    const hasSwitchedVersion = hasChange(sequence, "version");
    // A version switch has started k0s with the new settings. A redirect of the kubelet has stopped k0s again.
    const remainingRepair = hasSwitchedVersion ? undefined : repair.action;
    const action = isRedirected ? "start" : remainingRepair;
    const repairSteps = [action && step(repairNode, action), requireProcessesRecovered];
    if (hasSwitchedVersion) return repairSteps;
    const settings = settingsPlanOf(operation, context);
    const plan = changes.restart ? { ...(settings ?? RESTART_ONLY_PLAN), restart: true } : settings;
    // Nothing needs rewriting. If the settings have changed, the host already has them, so only record them.
    if (plan === undefined)
        return [changes.settings && (() => captureAppliedSettings(operation, commandDeadline())), repairSteps];
    const isStopped = action === "start";
    return [
        plan.restart && transferEtcdLeadership,
        operation.kind === "controller" && (() => capturePreviousInputs(operation, changes.previous)),
        (plan.restart || isStopped) && (() => saveRestorePoint(operation, changes.previous, plan)),
        step(reconfigureNode, plan, { stopped: isStopped }),
        !plan.restart && !isStopped && repairSteps,
    ];
});

/** An update of the settings must not succeed while they keep a process from running, even if it restarts nothing. */
const requireProcessesRecovered = pipeline(
    ({ hostFacts }: HostOperation) => findFailingProcesses(hostFacts).length > 0 && waitForProcesses,
);

/** Verifies the node's health, unless an earlier step has done so and nothing relevant has changed since. */
const verifyLastChange = pipeline(
    (operation: HostOperation, context: UpdateContext, { onNewNode }: VerificationSteps, removesFiles: boolean) => {
        // Recompute the sequence, now that it is known whether the new settings needed a restart.
        const { upgrade, maintenance, repair, isResumed, staysInMaintenance, sequence } = withComparedSettings(
            operation,
            context,
        );
        // An upgrade needs no restart if k0s already runs the new version. Only its verification remains.
        const versionCheck =
            upgrade?.restart === false
                ? (verifyUndrainedUpgrade(context) ?? step(verifyVersionSwitch, upgrade))
                : undefined;
        // Maintenance commands and reboots do not verify the node themselves.
        if (maintenance !== undefined && maintenance.nextStep !== "nothing")
            return [step(waitForHost, onNewNode), versionCheck ?? waitForNodeAndProcesses];
        // `staysInMaintenance`: an unfinished maintenance is postponed, so the node does not return to service yet.
        if (versionCheck !== undefined || staysInMaintenance) return versionCheck;
        // A restart or a repair includes a health check.
        const isAlreadyVerified = causesDisruption(sequence, "restart") || !isNodeWorking(repair);
        if (!isAlreadyVerified) return [isResumed && waitForKubelet, waitForNodeAndProcesses];
        // Repeat that check only if files were removed after it.
        return removesFiles && sequence.at(-1)?.kind === "obsolete-files" && waitForNode;
    },
);

/**
 * If the new settings are refused, for example because the maintenance commands did not create a file that they refer
 * to, uncordons the node with its old settings. The maintenance stays recorded as unfinished.
 */
async function returnToServiceIfRefused(operation: HostOperation, run: () => Promise<void>): Promise<void> {
    await recover(run(), REFUSAL, async (error) => {
        await verifyAndReturnToService(operation);
        throw error;
    });
}

const verifyAndReturnToService = pipeline((_: HostOperation) => [
    // `[]`: run no extra steps if the Node has registered again.
    step(waitForHost, []),
    waitForNode,
    step(returnToService, { stoppedHost: undefined, isDrained: true }),
]);
