import type { Repair } from "../decide/plans/repair-plan";
import type { Changes } from "../decide/tasks/changes";
import type { NodeUpdate } from "../decide/tasks/update";
import { refuseWhileVersionsMove } from "../stages/checks/check-versions";
import { warnUnlessRenewed } from "../stages/checks/renewed-certificates";
import { dropFiles, putFiles } from "../stages/files/program-files";
import { reconcileLabels, reconcileTaints } from "../stages/node/mark-node";
import type { HostOperation } from "../stages/operation";
import { noteSettings } from "../stages/record-operation";
import { foreseeReinstall } from "../stages/service/foresee-reinstall";
import type { ReinstallPlan } from "../stages/service/plan-reinstall";
import { redirectKubelet } from "../stages/service/redirect-kubelet";
import { commandDeadline } from "../stages/timing";
import { whileUnavailable } from "./drain";
import { around, on, pipeline, Result, step, type Steps } from "./pipeline";
import { repairNode } from "./reconcile-node";
import { expectedReinstall, reinstallNode, RESTART_ONLY } from "./reinstall-node";
import { rollBackUpgrade } from "./switch-version";

/** Repairs a node and applies changed inputs. */
export const updateNode = pipeline((_: HostOperation, { repair, changes, rollback }: NodeUpdate) => [
    refuseWhileVersionsMove,
    rollback === undefined
        ? step(applyChanges, repair, changes)
        : [
              step(rollBackUpgrade, rollback, changes, repair.action === "start"),
              step(applyChanges, { ...repair, action: "adopt" }, { ...changes, restart: false }),
          ],
]);

const applyChanges = pipeline((operation: HostOperation, repair: Repair, changes: Changes) => {
    const { previous, files, settings, restart, labels, taints } = changes;
    const reinstall = settings === undefined ? undefined : expectedReinstall();
    const redirected = new Result(repair.lostServer !== undefined);
    const formerControllers = previous.cluster.controllers.map(({ host }) => host);
    const redirectAndRepair: Steps<HostOperation> = [
        repair.lostServer && redirected.from(redirectKubelet, repair.lostServer, formerControllers),
        step(reinstallAndRepair, repair, reinstall, restart, redirected),
    ];
    return [
        // New settings may refer to new files, and the old settings to files that are removed.
        files && putFiles,
        settings &&
            reinstall && [
                on(
                    { ...operation, begunBefore: operation.begunBefore || files },
                    reinstall.from(foreseeReinstall, settings),
                ),
                () => reinstall.value === undefined && noteSettings(operation, commandDeadline()),
            ],
        repair.isPreventive ? inOneTurn(operation, redirectAndRepair) : redirectAndRepair,
        restart && warnUnlessRenewed,
        files && step(dropFiles, previous.files),
        labels && step(reconcileLabels, previous.labels),
        taints && step(reconcileTaints, previous.taints),
    ];
});

/** Counts the node as unavailable once for all steps, some of which would otherwise wait for a turn of their own. */
function inOneTurn(operation: HostOperation, steps: Steps<HostOperation>): Steps<HostOperation> {
    const hasTurn: HostOperation = { ...operation, whileAway: (run) => run() };
    return around<HostOperation>(whileUnavailable, on(hasTurn, steps));
}

/** Settings come before the repair, because they may be what keeps the service from running. */
const reinstallAndRepair = pipeline(
    (_: HostOperation, repair: Repair, planned: ReinstallPlan | undefined, restart: boolean, redirected: boolean) => {
        const reinstall = restart ? { ...(planned ?? RESTART_ONLY), restart } : planned;
        const action = redirected ? "start" : repair.action;
        if (reinstall === undefined) return step(repairNode, { ...repair, action });
        const stopped = action === "start";
        return [
            step(reinstallNode, reinstall, { stopped }),
            step(repairNode, { ...repair, action: reinstall.restart || stopped ? "adopt" : action }),
        ];
    },
);
