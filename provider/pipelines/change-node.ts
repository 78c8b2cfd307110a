/**
 * Applies the changes of one update in order. Each step that starts k0s also verifies the node's health, so that a
 * failure is attributed to the change that caused it.
 */
import { RefusedError } from "../basics/errors";
import { needsNoRepair } from "../decide/plans/repair-plan";
import { type Change, causesDisruption, hasChange } from "../decide/plans/change-sequence";
import type { NodeUpdate } from "../decide/tasks/update";
import { isImageBundle } from "../model/image-bundles";
import { isContainerdDropIn } from "../model/upgrade";
import { warnUnlessRenewed } from "../stages/checks/renewed-certificates";
import { waitForContainerd } from "../stages/files/containerd-restart";
import { requireReferencedFiles } from "../stages/files/files-in-use";
import { removeObsoleteFiles, findObsoleteFiles, writeManagedFiles } from "../stages/files/managed-files";
import { recordCommandsDone } from "../stages/maintenance/progress";
import { waitForKubelet } from "../stages/node/wait-for-kubelet";
import { waitForNode } from "../stages/node/wait-for-node";
import type { HostOperation } from "../stages/operation";
import { recordServiceSettings } from "../stages/record-operation";
import { dryRunReinstall } from "../stages/service/dry-run-reinstall";
import { redirectKubelet } from "../stages/service/redirect-kubelet";
import { commandDeadline } from "../stages/timing";
import { swapBinary } from "../stages/upgrade/binary";
import { formerControllers, type UpdateContext, withComparedSettings } from "./update-checks";
import { drainIfUncordoned, patchHost, rebootIfDue, waitForHost } from "./maintain-host";
import { around, pipeline, StepResult, step, type Steps } from "./pipeline";
import { repairNode } from "./reconcile-node";
import { reinstallNode, RESTART_ONLY_PLAN } from "./reinstall-node";
import { waitForK0sAfterRestart } from "./restart";
import {
    removeObsoleteFilesExcept,
    transferEtcdLeadership,
    removeOldDropIns,
    rollBackUpgrade,
    switchVersion,
    verifyVersionSwitch,
} from "./switch-version";
import { returnToService } from "./return-to-service";

/** If `verification` is given, the node's health is also checked after the last change. */
export const changeNode = pipeline(
    (operation: HostOperation, context: UpdateContext, verification: VerificationSteps | undefined) => {
        const { changes, sequence } = context;
        // Running pods keep their images, so removing an image bundle needs no health check.
        const removesFiles = findObsoleteFiles(operation, changes.previous.files).some(
            (path) => !isImageBundle(path, operation.inputs) && !isContainerdDropIn(path),
        );
        return [
            sequence.map(({ kind }) => STEPS_BY_CHANGE[kind](operation, context)),
            changes.restart && warnUnlessRenewed,
            verification && step(verifyLastChange, context, verification, removesFiles),
        ];
    },
);

interface VerificationSteps {
    /** Restores the Node's annotations and cordon, if the Node was deleted and then registered again. */
    readonly onNewNode: Steps<HostOperation>;
}

type ChangeStepsBuilder = (operation: HostOperation, context: UpdateContext) => Steps<HostOperation>;

const STEPS_BY_CHANGE: Readonly<Record<Change["kind"], ChangeStepsBuilder>> = {
    files: ({ hostFacts }, { changes, resumes }) => [
        writeManagedFiles,
        // When resuming a failed update, remove the obsolete files that it left, which may have caused the failure. If
        // the settings change too, keep the files of the last successful run for now, because the old settings may
        // refer to them.
        resumes && step(removeObsoleteFilesExcept, changes, () => changes.settings !== undefined),
        changes.dropIns && [step(removeOldDropIns, changes), hostFacts.status.state === "answers" && waitForContainerd],
    ],
    version: (_, context) => step(changeVersion, context),
    commands: (operation, context) => [
        patchHost,
        needsNoRepair(context.repair) &&
            around(returnToServiceIfRefused, [
                recheckSettings(context),
                hasChange(context.sequence, "service", "reboot") &&
                    (() => requireReferencedFiles(operation, context.reinstall.value?.config, commandDeadline())),
            ]),
        () => recordCommandsDone(operation, commandDeadline()),
    ],
    service: (_, context) => {
        const { sequence, repair, changes } = context;
        // The preflight checks compared the new settings with the host's. That result still holds if no other change
        // ran first, or if the `commands` steps above have repeated the comparison.
        const isComparisonCurrent =
            sequence[0]?.kind === "service" || (hasChange(sequence, "commands") && needsNoRepair(repair));
        // `lostServer` is set if the kubelet uses an API server that is unavailable or about to be removed.
        const wasRedirected = new StepResult(repair.lostServer !== undefined);
        return [
            !isComparisonCurrent && recheckSettings(context),
            repair.lostServer &&
                wasRedirected.captureFrom(redirectKubelet, repair.lostServer, formerControllers(changes)),
            step(applySettings, context, wasRedirected),
        ];
    },
    "obsolete-files": (_, { changes }) => step(removeObsoleteFiles, changes.previous.files),
    reboot: (_, { repair, drain, sequence }) => [
        step(rebootIfDue, drain && hasChange(sequence, "commands") && drainIfUncordoned),
        !needsNoRepair(repair) && waitForApiAfterBoot,
    ],
};

/** Checks the new settings again, because an earlier step may have replaced the files or the binary that they need. */
function recheckSettings({ changes: { settings }, reinstall }: UpdateContext): Steps<HostOperation> {
    return settings && reinstall.captureFrom(dryRunReinstall, settings);
}

/**
 * With one or two controllers, the API is down until this controller is back, and later steps need the API to verify
 * the lock.
 */
const waitForApiAfterBoot = pipeline(
    ({ kind, clusterFacts }: HostOperation) =>
        kind === "controller" && clusterFacts.members.length <= 2 && waitForK0sAfterRestart,
);

const changeVersion = pipeline((_: HostOperation, { upgrade, rollback, changes, repair }: NodeUpdate) => {
    const isStopped = repair.action === "start";
    if (rollback !== undefined) return step(rollBackUpgrade, rollback, changes, isStopped);
    return (
        upgrade?.restart && [
            step(switchVersion, { changes, isStopped, replaceBinary: step(swapBinary, upgrade) }),
            step(verifyVersionSwitch, upgrade),
        ]
    );
});

/** Applies the new settings before any repair, because the old settings may be what keeps the service from running. */
const applySettings = pipeline((operation: HostOperation, context: UpdateContext, isRedirected: boolean) => {
    const { changes, repair, sequence, reinstall } = context;
    const hasSwitchedVersion = hasChange(sequence, "version");
    // A version switch has already started k0s, so no repair is needed. The action for that is "adopt".
    const action = isRedirected ? "start" : hasSwitchedVersion ? "adopt" : repair.action;
    const isRestartTriggered = changes.restart && !hasSwitchedVersion;
    const plan = isRestartTriggered ? { ...(reinstall.value ?? RESTART_ONLY_PLAN), restart: true } : reinstall.value;
    if (plan === undefined)
        return [
            changes.settings && (() => recordServiceSettings(operation, commandDeadline())),
            step(repairNode, action),
        ];
    const isStopped = action === "start";
    return [
        plan.restart && transferEtcdLeadership,
        step(reinstallNode, plan, { stopped: isStopped }),
        !plan.restart && !isStopped && step(repairNode, action),
    ];
});

/** Verifies the node's health, unless an earlier step has done so and nothing relevant has changed since. */
const verifyLastChange = pipeline(
    (operation: HostOperation, context: UpdateContext, { onNewNode }: VerificationSteps, removesFiles: boolean) => {
        const { upgrade, maintenance, repair, resumes, staysInMaintenance, sequence } = withComparedSettings(
            operation,
            context,
        );
        // An upgrade needs no restart if k0s already runs the new version. Only its verification remains.
        const versionCheck = upgrade?.restart === false ? step(verifyVersionSwitch, upgrade) : undefined;
        if (maintenance !== undefined && maintenance.nextStep !== "nothing")
            return [step(waitForHost, onNewNode), versionCheck ?? waitForNode];
        if (versionCheck !== undefined || staysInMaintenance) return versionCheck;
        const isAlreadyVerified = causesDisruption(sequence, "restart") || !needsNoRepair(repair);
        if (!isAlreadyVerified) return [resumes && waitForKubelet, waitForNode];
        return removesFiles && sequence.at(-1)?.kind === "obsolete-files" && waitForNode;
    },
);

/**
 * If the new settings are refused, for example because the maintenance commands did not create a file that they refer
 * to, uncordons the node with its old settings. The maintenance stays recorded as unfinished.
 */
async function returnToServiceIfRefused(operation: HostOperation, run: () => Promise<void>): Promise<void> {
    try {
        await run();
    } catch (error) {
        if (error instanceof RefusedError) await verifyAndReturnToService(operation);
        throw error;
    }
}

const verifyAndReturnToService = pipeline((_: HostOperation) => [
    step(waitForHost, []),
    waitForNode,
    step(returnToService, { stoppedHost: undefined, isDrained: true }),
]);
