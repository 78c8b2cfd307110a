import { MkeError } from "../basics/errors";
import type { Upgrade } from "../decide/plans/plan-upgrade";
import { isContainerdDropIn } from "../model/upgrade";
import { checkVersions } from "../stages/checks/check-versions";
import { dropFiles, putFiles } from "../stages/files/program-files";
import { relabelSelinux } from "../stages/files/label-selinux";
import { backUpBefore } from "../stages/membership/backup";
import { moveLeadership } from "../stages/membership/leave-etcd";
import { waitForKubelet } from "../stages/node/wait-for-kubelet";
import { waitForNode } from "../stages/node/wait-for-node";
import type { HostOperation } from "../stages/operation";
import { stretchLock } from "../stages/prove-lock";
import { ownMember, requireRestartable, restartReinstalled } from "../stages/service/reinstall-service";
import { swapBinary } from "../stages/upgrade/binary";
import { completeUpgrade, recordUpgrade, verifyVersion } from "../stages/upgrade/progress";
import { drain, whileUnavailable } from "./drain";
import { around, on, pipeline, step } from "./pipeline";
import { verifyRestarted, waitForRestarted } from "./restart";
import { type Changes, type NodeUpdate, updateNode } from "./update-node";

/** An upgrade, and the other changes of the same run. */
export type NodeUpgrade = Upgrade & NodeUpdate;

/** Restarts one node with the staged binary and proves its health (safety.md 26). */
export const upgradeNode = pipeline(({ kind }: HostOperation, plan: NodeUpgrade) => [
    checkVersions,
    // Before any change, so that a restored cluster has no cordon and no upgrade in progress.
    plan.isFirst && step(backUpBefore, "upgrade"),
    around(asRolloutStep, [
        step(recordUpgrade, plan),
        plan.drain && drain,
        plan.restart && step(switchVersion, plan),
        waitForRestarted,
        verifyRestarted,
        kind === "controller" && waitForKubelet,
        step(verifyVersion, plan),
        relabelSelinux,
        waitForNode,
        completeUpgrade,
    ]),
    step(updateNode, {
        changes: plan.changes,
        repair: { drift: [], action: "adopt", uncordon: false, lookAgain: false },
    }),
]);

const switchVersion = pipeline((operation: HostOperation, plan: NodeUpgrade) => {
    const own = ownMember(operation);
    const mayLead = own?.health === "healthy" && operation.clusterFacts.members.length > 1;
    return [
        // Another controller may have failed during the drain.
        requireRestartable,
        mayLead && step(moveLeadership, operation.target, own),
        operation.kind === "controller" && stretchLock,
        // As late as possible: the old k0s reloads containerd drop-ins, and may not understand the new ones.
        plan.changes.files && [putFiles, step(removeOldDropIns, plan.changes)],
        step(swapBinary, plan),
        step(restartReinstalled, { stopped: plan.repair.action === "start" }, () => undefined),
    ];
});

/** Other obsolete files stay until the settings that refer to them have changed. */
const removeOldDropIns = pipeline((operation: HostOperation, { previous }: Changes) => {
    const { inputs } = operation;
    const kept = Object.entries(previous.files).filter(([path]) => !isContainerdDropIn(path));
    const files = { ...Object.fromEntries(kept), ...inputs.files };
    return on({ ...operation, inputs: { ...inputs, files } }, step(dropFiles, previous.files));
});

/** Counts the node as unavailable, and adds the next step to a failure. */
async function asRolloutStep(operation: HostOperation, run: () => Promise<void>): Promise<void> {
    try {
        await whileUnavailable(operation, run);
    } catch (error) {
        if (!(error instanceof MkeError)) throw error;
        const advice = `The rollout has stopped at ${operation.nodeName}. Fix the cause and run \`pulumi up\` to resume, or replace the node.`;
        throw error.advising(advice, "upgrade-failed");
    }
}
