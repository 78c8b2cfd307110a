/**
 * Applies the changes of one update in order. Each step that starts k0s also verifies the node's health, so that a
 * failure is attributed to the change that caused it.
 */
import { RefusedError } from "../basics/errors";
import { needsNoRepair } from "../decide/plans/repair-plan";
import { type Change, disrupts, hasChange } from "../decide/plans/sequence";
import type { NodeUpdate } from "../decide/tasks/update";
import { isBundle } from "../model/image-bundles";
import { isContainerdDropIn } from "../model/upgrade";
import { warnUnlessRenewed } from "../stages/checks/renewed-certificates";
import { waitForContainerd } from "../stages/files/containerd-restart";
import { requireFiles } from "../stages/files/files-in-use";
import { dropFiles, obsoleteFiles, putFiles } from "../stages/files/program-files";
import { noteCommandsDone } from "../stages/maintenance/progress";
import { waitForKubelet } from "../stages/node/wait-for-kubelet";
import { waitForNode } from "../stages/node/wait-for-node";
import type { HostOperation } from "../stages/operation";
import { recordServiceSettings } from "../stages/record-operation";
import { dryRunReinstall } from "../stages/service/foresee-reinstall";
import { redirectKubelet } from "../stages/service/redirect-kubelet";
import { commandDeadline } from "../stages/timing";
import { swapBinary } from "../stages/upgrade/binary";
import { formerControllers, type UpdateContext, withComparedSettings } from "./before-update";
import { drainIfUncordoned, patchHost, rebootIfDue, waitForHost } from "./maintain-host";
import { around, pipeline, Result, step, type Steps } from "./pipeline";
import { repairNode } from "./reconcile-node";
import { reinstallNode, RESTART_ONLY } from "./reinstall-node";
import { waitForRestarted } from "./restart";
import {
    dropFilesExcept,
    giveUpLeadership,
    removeOldDropIns,
    rollBackUpgrade,
    switchVersion,
    verifySwitched,
} from "./switch-version";
import { returnToService } from "./return-to-service";

/** If `proof` is given, the node's health is also checked after the last change. */
export const changeNode = pipeline(
    (operation: HostOperation, context: UpdateContext, proof: VerificationSteps | undefined) => {
        const { changes, sequence } = context;
        // Running pods keep their images, so removing an image bundle needs no health check.
        const dropsFiles = obsoleteFiles(operation, changes.previous.files).some(
            (path) => !isBundle(path, operation.inputs) && !isContainerdDropIn(path),
        );
        return [
            sequence.map(({ kind }) => STEPS[kind](operation, context)),
            changes.restart && warnUnlessRenewed,
            proof && step(verifyLastChange, context, proof, dropsFiles),
        ];
    },
);

interface VerificationSteps {
    /** Restores the annotations and the cordon, if the Node has registered again. */
    readonly onNewNode: Steps<HostOperation>;
}

type StepsOfChange = (operation: HostOperation, context: UpdateContext) => Steps<HostOperation>;

const STEPS: Readonly<Record<Change["kind"], StepsOfChange>> = {
    files: ({ hostFacts }, { changes, resumes }) => [
        putFiles,
        // When resuming a failed update, remove the obsolete files that it left, which may have caused the failure. If
        // the settings change too, keep the files of the last successful run for now, because the old settings may
        // refer to them.
        resumes && step(dropFilesExcept, changes, () => changes.settings !== undefined),
        changes.dropIns && [step(removeOldDropIns, changes), hostFacts.status.state === "answers" && waitForContainerd],
    ],
    version: (_, context) => step(changeVersion, context),
    commands: (operation, context) => [
        patchHost,
        needsNoRepair(context.repair) &&
            around(returnToServiceIfRefused, [
                compareAgain(context),
                hasChange(context.sequence, "service", "reboot") &&
                    (() => requireFiles(operation, context.reinstall.value?.config, commandDeadline())),
            ]),
        () => noteCommandsDone(operation, commandDeadline()),
    ],
    service: (_, context) => {
        const { sequence, repair, changes } = context;
        const isCompared =
            sequence[0]?.kind === "service" || (hasChange(sequence, "commands") && needsNoRepair(repair));
        const redirected = new Result(repair.lostServer !== undefined);
        return [
            !isCompared && compareAgain(context),
            repair.lostServer && redirected.from(redirectKubelet, repair.lostServer, formerControllers(changes)),
            step(applySettings, context, redirected),
        ];
    },
    "obsolete-files": (_, { changes }) => step(dropFiles, changes.previous.files),
    reboot: (_, { repair, drain, sequence }) => [
        step(rebootIfDue, drain && hasChange(sequence, "commands") && drainIfUncordoned),
        !needsNoRepair(repair) && waitForApiAfterBoot,
    ],
};

/** Checks the new settings again, because an earlier step may have replaced the files or the binary that they need. */
function compareAgain({ changes: { settings }, reinstall }: UpdateContext): Steps<HostOperation> {
    return settings && reinstall.from(dryRunReinstall, settings);
}

/**
 * With one or two controllers, the API is down until this controller is back, and later steps need the API to verify
 * the lock.
 */
const waitForApiAfterBoot = pipeline(
    ({ kind, clusterFacts }: HostOperation) =>
        kind === "controller" && clusterFacts.members.length <= 2 && waitForRestarted,
);

const changeVersion = pipeline((_: HostOperation, { upgrade, rollback, changes, repair }: NodeUpdate) => {
    const stopped = repair.action === "start";
    if (rollback !== undefined) return step(rollBackUpgrade, rollback, changes, stopped);
    return (
        upgrade?.restart && [
            step(switchVersion, { changes, stopped, replaceBinary: step(swapBinary, upgrade) }),
            step(verifySwitched, upgrade),
        ]
    );
});

/** Applies the new settings before any repair, because the old settings may be what keeps the service from running. */
const applySettings = pipeline((operation: HostOperation, context: UpdateContext, isRedirected: boolean) => {
    const { changes, repair, sequence, reinstall } = context;
    const hasSwitched = hasChange(sequence, "version");
    // "adopt" means that no repair is needed, because the version switch has already started k0s.
    const action = isRedirected ? "start" : hasSwitched ? "adopt" : repair.action;
    const isTriggered = changes.restart && !hasSwitched;
    const plan = isTriggered ? { ...(reinstall.value ?? RESTART_ONLY), restart: true } : reinstall.value;
    if (plan === undefined)
        return [
            changes.settings && (() => recordServiceSettings(operation, commandDeadline())),
            step(repairNode, action),
        ];
    const stopped = action === "start";
    return [
        plan.restart && giveUpLeadership,
        step(reinstallNode, plan, { stopped }),
        !plan.restart && !stopped && step(repairNode, action),
    ];
});

/** Verifies the node's health, unless an earlier step has done so and nothing relevant has changed since. */
const verifyLastChange = pipeline(
    (operation: HostOperation, context: UpdateContext, { onNewNode }: VerificationSteps, dropsFiles: boolean) => {
        const { upgrade, maintenance, repair, resumes, staysInMaintenance, sequence } = withComparedSettings(
            operation,
            context,
        );
        const ofVersion = upgrade?.restart === false ? step(verifySwitched, upgrade) : undefined;
        if (maintenance !== undefined && maintenance.from !== "nothing")
            return [step(waitForHost, onNewNode), ofVersion ?? waitForNode];
        if (ofVersion !== undefined || staysInMaintenance) return ofVersion;
        const isProven = disrupts(sequence, "restart") || !needsNoRepair(repair);
        if (!isProven) return [resumes && waitForKubelet, waitForNode];
        return dropsFiles && sequence.at(-1)?.kind === "obsolete-files" && waitForNode;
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
    step(returnToService, { stopped: undefined, isDrained: true }),
]);
