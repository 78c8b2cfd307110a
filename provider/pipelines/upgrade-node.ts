import { MkeError } from "../basics/errors";
import { CORDON_ANNOTATION } from "../decide/host/names";
import { nodeNamed } from "../model/named";
import type { NodeUpgrade } from "../decide/tasks/upgrade";
import { checkVersions } from "../stages/checks/check-versions";
import { checkFiles, putFiles } from "../stages/files/program-files";
import { runBeforeUpgrade } from "../stages/hooks";
import { recordMaintenance } from "../stages/maintenance/progress";
import { backUpBefore } from "../stages/membership/backup";
import type { HostOperation } from "../stages/operation";
import { swapBinary } from "../stages/upgrade/binary";
import { recordUpgrade } from "../stages/upgrade/progress";
import { drain, whileUnavailable } from "./drain";
import { finishMaintenance, maintainHost } from "./maintain-host";
import { around, on, pipeline, step } from "./pipeline";
import { finishUpgrade } from "./reconcile-node";
import { switchVersion, verifySwitched } from "./switch-version";
import { updateNode } from "./update-node";

/** One node's turn in a rollout: its upgrade, its maintenance or both, and then the other changes of the run (safety.md 26, 34). */
export const upgradeNode = pipeline((operation: HostOperation, plan: NodeUpgrade) => {
    const maintenance = plan.maintenance?.from === "nothing" ? undefined : plan.maintenance;
    const upgrades = plan.keepsVersion !== true;
    const turn = [
        upgrades && step(recordUpgrade, plan),
        maintenance && step(recordMaintenance, maintenance),
        plan.drain && drain,
        plan.restart &&
            step(switchVersion, {
                changes: plan.changes,
                replaceBinary: step(swapBinary, plan),
                stopped: plan.repair.action === "start",
            }),
        // The running version may lack a changed file, such as an image bundle, and the maintenance commands may use one.
        !plan.restart && plan.changes.files && [checkFiles, putFiles],
        upgrades && step(verifySwitched, plan),
        maintenance && step(maintainHost, maintenance),
        upgrades && finishUpgrade,
        maintenance && step(finishMaintenance, maintenance),
    ];
    return [
        checkVersions,
        plan.restart && isInService(operation) && runBeforeUpgrade,
        // Before any change, so that a restored cluster has no cordon and no upgrade in progress.
        plan.isFirst && step(backUpBefore, "upgrade"),
        (upgrades || maintenance) && around<HostOperation>((_, run) => asRolloutStep(operation, upgrades, run), turn),
        on(
            withoutAfterUpgrade(operation),
            step(updateNode, {
                changes: { ...plan.changes, restart: plan.changes.restart && !plan.restart },
                repair: { drift: [], action: "adopt", uncordon: false, lookAgain: false },
            }),
        ),
    ];
});

/** An interrupted upgrade may have left the node down or drained. A hook that waits for healthy storage could then never pass. */
function isInService({ hostFacts, clusterFacts, nodeName }: HostOperation): boolean {
    const { annotations = {} } = nodeNamed(clusterFacts.nodes, nodeName) ?? {};
    return hostFacts.status.state === "answers" && !(CORDON_ANNOTATION in annotations);
}

/** The facts of a resumed upgrade still show it as unfinished, so the update that follows would repeat the hook. */
function withoutAfterUpgrade(operation: HostOperation): HostOperation {
    const { inputs } = operation;
    return { ...operation, inputs: { ...inputs, hooks: { ...inputs.hooks, afterUpgrade: [] } } };
}

const HOW_TO_ABANDON = "Removing `maintenance` returns it to service as it is, once it is healthy.";

/** Counts the node as unavailable, and adds the next step to a failure. */
async function asRolloutStep(operation: HostOperation, upgrades: boolean, run: () => Promise<void>): Promise<void> {
    try {
        await whileUnavailable(operation, run);
    } catch (error) {
        if (!(error instanceof MkeError)) throw error;
        const advice = `The rollout has stopped at ${operation.nodeName}. Fix the cause and run \`pulumi up\` to resume, or replace the node.`;
        if (!upgrades) throw error.advising(`${advice} ${HOW_TO_ABANDON}`, "maintenance-failed");
        throw error.advising(`${advice} ${howToRevert(operation)}`, "upgrade-failed");
    }
}

function howToRevert({ kind, clusterFacts }: HostOperation): string {
    return kind === "controller" && clusterFacts.members.length <= 2
        ? "While this controller is down there is no API, so it must be repaired on the host first."
        : "If no other node was upgraded, reverting `k0s.version` rolls this one back, provided that its data is still compatible.";
}
