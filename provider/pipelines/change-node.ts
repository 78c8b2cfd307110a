/** The changes of one update, in their order. Whatever starts k0s also proves the node, so that a failure names its cause. */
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
import { noteSettings } from "../stages/record-operation";
import { foreseeReinstall } from "../stages/service/foresee-reinstall";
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
    removeOldBundles,
    removeOldDropIns,
    rollBackUpgrade,
    switchVersion,
    verifySwitched,
} from "./switch-version";
import { returnToService } from "./return-to-service";

/** Applies the plan's changes. With `proof`, a proof follows the last one. */
export const changeNode = pipeline((operation: HostOperation, context: UpdateContext, proof: Proof | undefined) => {
    const { changes, sequence } = context;
    // Running pods keep their images, so the removal of a bundle needs no proof.
    const dropsFiles = obsoleteFiles(operation, changes.previous.files).some(
        (path) => !isBundle(path, operation.inputs) && !isContainerdDropIn(path),
    );
    return [
        sequence.map(({ kind }) => STEPS[kind](operation, context)),
        changes.restart && warnUnlessRenewed,
        proof && step(proveLastChange, context, proof, dropsFiles),
    ];
});

interface Proof {
    /** Restores the annotations and the cordon, if the Node has registered again. */
    readonly onNewNode: Steps<HostOperation>;
}

type StepsOfChange = (operation: HostOperation, context: UpdateContext) => Steps<HostOperation>;

const STEPS: Readonly<Record<Change["kind"], StepsOfChange>> = {
    files: ({ hostFacts }, { changes, resumes }) => [
        putFiles,
        // A file of the failed attempt may be the damage. The old settings may still refer to the others.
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

/** An earlier change may have replaced the files or the binary that the settings were checked against. */
function compareAgain({ changes: { settings }, reinstall }: UpdateContext): Steps<HostOperation> {
    return settings && reinstall.from(foreseeReinstall, settings);
}

/** With one or two controllers, no further step can check its lock until this one is back. */
const waitForApiAfterBoot = pipeline(
    ({ kind, clusterFacts }: HostOperation) =>
        kind === "controller" && clusterFacts.members.length <= 2 && waitForRestarted,
);

const changeVersion = pipeline((_: HostOperation, { upgrade, rollback, changes, repair }: NodeUpdate) => {
    const stopped = repair.action === "start";
    if (rollback !== undefined) return step(rollBackUpgrade, rollback, changes, stopped);
    return (
        upgrade?.restart && [
            step(switchVersion, {
                changes,
                stopped,
                replaceBinary: [step(swapBinary, upgrade), step(removeOldBundles, changes)],
            }),
            step(verifySwitched, upgrade),
        ]
    );
});

/** Settings come before the repair, because they may be what keeps the service from running. */
const applySettings = pipeline((operation: HostOperation, context: UpdateContext, isRedirected: boolean) => {
    const { changes, repair, sequence, reinstall } = context;
    const hasSwitched = hasChange(sequence, "version");
    const action = isRedirected ? "start" : hasSwitched ? "adopt" : repair.action;
    const isTriggered = changes.restart && !hasSwitched;
    const plan = isTriggered ? { ...(reinstall.value ?? RESTART_ONLY), restart: true } : reinstall.value;
    if (plan === undefined)
        return [changes.settings && (() => noteSettings(operation, commandDeadline())), step(repairNode, action)];
    const stopped = action === "start";
    return [
        plan.restart && giveUpLeadership,
        step(reinstallNode, plan, { stopped }),
        !plan.restart && !stopped && step(repairNode, action),
    ];
});

const proveLastChange = pipeline(
    (operation: HostOperation, context: UpdateContext, { onNewNode }: Proof, dropsFiles: boolean) => {
        const { upgrade, maintenance, repair, resumes, staysOpen, sequence } = withComparedSettings(operation, context);
        const ofVersion = upgrade?.restart === false ? step(verifySwitched, upgrade) : undefined;
        if (maintenance !== undefined && maintenance.from !== "nothing")
            return [step(waitForHost, onNewNode), ofVersion ?? waitForNode];
        if (ofVersion !== undefined || staysOpen) return ofVersion;
        const isProven = disrupts(sequence, "restart") || !needsNoRepair(repair);
        if (!isProven) return [resumes && waitForKubelet, waitForNode];
        return dropsFiles && sequence.at(-1)?.kind === "obsolete-files" && waitForNode;
    },
);

/** A setting may refer to a file that the commands were meant to create. Without it, the node keeps its old settings and its record. */
async function returnToServiceIfRefused(operation: HostOperation, run: () => Promise<void>): Promise<void> {
    try {
        await run();
    } catch (error) {
        if (error instanceof RefusedError) await proveAndReturn(operation);
        throw error;
    }
}

const proveAndReturn = pipeline((_: HostOperation) => [
    step(waitForHost, []),
    waitForNode,
    step(returnToService, { stopped: undefined, isDrained: true }),
]);
