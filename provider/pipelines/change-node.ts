/** The changes of one update, in their order. Whatever starts k0s also proves the node, so that a failure names its cause. */
import { RefusedError } from "../basics/errors";
import { isDisruptive } from "../decide/plans/plan-maintenance";
import { needsNoRepair } from "../decide/plans/repair-plan";
import type { RepairAction } from "../decide/tables/mending";
import type { NodeUpdate } from "../decide/tasks/update";
import { warnUnlessRenewed } from "../stages/checks/renewed-certificates";
import { dropFiles, putFiles } from "../stages/files/program-files";
import { noteCommandsDone } from "../stages/maintenance/progress";
import { liftOwnCordon } from "../stages/node/drain-node";
import { waitForKubelet } from "../stages/node/wait-for-kubelet";
import { waitForNode } from "../stages/node/wait-for-node";
import type { HostOperation } from "../stages/operation";
import { noteSettings } from "../stages/record-operation";
import { foreseeReinstall } from "../stages/service/foresee-reinstall";
import { redirectKubelet } from "../stages/service/redirect-kubelet";
import { commandDeadline } from "../stages/timing";
import { swapBinary } from "../stages/upgrade/binary";
import { formerControllers, reinstallOf, type UpdateContext } from "./before-update";
import { patchHost, rebootIfDue, waitForHost } from "./maintain-host";
import { around, pipeline, Result, step, type Steps } from "./pipeline";
import { repairNode } from "./reconcile-node";
import { reinstallNode } from "./reinstall-node";
import { waitForRestarted } from "./restart";
import { dropFilesExcept, rollBackUpgrade, switchVersion, verifySwitched } from "./switch-version";

/** Files, version, commands, settings, reboot. On a broken node the maintenance comes first, because it may be the repair. */
export const changeNode = pipeline(
    (operation: HostOperation, context: UpdateContext, onNewNode: Steps<HostOperation>) => {
        const { changes, upgrade, rollback, maintenance, repair, resumes } = context;
        const switches = upgrade?.restart === true || rollback !== undefined;
        const runsCommands = maintenance?.from === "commands";
        // A file that the program has taken back may be the damage. The old settings may still refer to the others.
        const files = changes.files && [
            putFiles,
            resumes && step(dropFilesExcept, changes, () => changes.settings !== undefined),
        ];
        const commandsDone = runsCommands && (() => noteCommandsDone(operation, commandDeadline()));
        const reboot = context.disruption === "reboot" && rebootIfDue;
        const settingsAgain =
            changes.settings &&
            (switches || runsCommands || changes.files) &&
            context.reinstall.from(foreseeReinstall, changes.settings);
        const settings = [
            step(reconfigure, context, switches ? "adopt" : repair.action),
            changes.files && step(dropFiles, changes.previous.files),
        ];
        const proof = step(proveUnlessProven, context, onNewNode);
        if (isDisruptive(maintenance) && !needsNoRepair(repair)) {
            return [
                files,
                runsCommands && patchHost,
                commandsDone,
                reboot && [reboot, waitForApiAfterBoot],
                step(changeVersion, context),
                settingsAgain,
                settings,
                proof,
            ];
        }
        return [
            // The switch writes them as late as it can.
            switches ? step(changeVersion, context) : files,
            runsCommands ? [patchHost, around(returnToServiceIfRefused, settingsAgain)] : settingsAgain,
            commandsDone,
            settings,
            reboot,
            proof,
        ];
    },
);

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
            step(switchVersion, { changes, stopped, replaceBinary: step(swapBinary, upgrade) }),
            step(verifySwitched, upgrade),
        ]
    );
});

const reconfigure = pipeline((_: HostOperation, context: UpdateContext, action: RepairAction) => {
    const {
        repair: { lostServer },
        changes,
    } = context;
    const redirected = new Result(lostServer !== undefined);
    return [
        lostServer && redirected.from(redirectKubelet, lostServer, formerControllers(changes)),
        pipeline<HostOperation>(() => step(applySettings, context, redirected.value ? "start" : action)),
        changes.restart && warnUnlessRenewed,
    ];
});

/** Settings come before the repair, because they may be what keeps the service from running. */
const applySettings = pipeline((operation: HostOperation, context: UpdateContext, action: RepairAction) => {
    const plan = reinstallOf(context);
    if (plan === undefined)
        return [
            context.changes.settings && (() => noteSettings(operation, commandDeadline())),
            step(repairNode, action),
        ];
    const stopped = action === "start";
    return [step(reinstallNode, plan, { stopped }), !plan.restart && !stopped && step(repairNode, action)];
});

/** A maintenance always ends with a proof. A resumed turn needs one if none of its steps has given it. */
const proveUnlessProven = pipeline(
    ({ progress }: HostOperation, context: UpdateContext, onNewNode: Steps<HostOperation>) => {
        const { upgrade, maintenance, resumes, staysOpen } = context;
        const maintains = maintenance !== undefined && maintenance.from !== "nothing";
        const last = upgrade?.restart === false ? step(verifySwitched, upgrade) : undefined;
        if (maintains) return [step(waitForHost, onNewNode), last ?? waitForNode];
        return last ?? (resumes && !staysOpen && progress.health === undefined && [waitForKubelet, waitForNode]);
    },
);

/** A setting may refer to a file that the commands were meant to create. Without it, the node keeps its old settings and its record. */
async function returnToServiceIfRefused(operation: HostOperation, run: () => Promise<void>): Promise<void> {
    try {
        await run();
    } catch (error) {
        if (error instanceof RefusedError) await returnToService(operation);
        throw error;
    }
}

const returnToService = pipeline((_: HostOperation) => [step(waitForHost, []), waitForNode, liftOwnCordon]);
