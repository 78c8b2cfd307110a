import type { Rollback } from "../decide/plans/plan-rollback";
import type { VersionChange } from "../decide/plans/plan-upgrade";
import type { NodeInputs } from "../model/inputs";
import { isContainerdDropIn } from "../model/upgrade";
import { relabelSelinux } from "../stages/files/label-selinux";
import { dropFiles, putFiles } from "../stages/files/program-files";
import { moveLeadership } from "../stages/membership/leave-etcd";
import { waitForKubelet } from "../stages/node/wait-for-kubelet";
import { waitForNode } from "../stages/node/wait-for-node";
import type { HostOperation } from "../stages/operation";
import { lengthenLock } from "../stages/prove-lock";
import { ownMember, requireRestartable, restartReinstalled } from "../stages/service/reinstall-service";
import { verifyVersion } from "../stages/upgrade/progress";
import { restoreBinary, verifyAndStopForRollback } from "../stages/upgrade/rollback";
import { on, pipeline, step, type Steps } from "./pipeline";
import { verifyRestarted, waitForRestarted } from "./restart";

interface FileChanges {
    readonly files: boolean;
    readonly previous: Pick<NodeInputs, "files">;
}

interface Switch {
    readonly changes: FileChanges;
    readonly replaceBinary: Steps<HostOperation>;
    /** True if the k0s service is stopped, so it must be enabled and started instead of restarted. */
    readonly stopped: boolean;
}

/**
 * Transfers etcd leadership away from this node, because stopping the leader would stall the API until the next
 * election.
 */
export const giveUpLeadership = pipeline((operation: HostOperation) => {
    const own = ownMember(operation);
    const mayLead = own?.health === "healthy" && operation.clusterFacts.members.length > 1;
    return mayLead && step(moveLeadership, operation.target, own);
});

/**
 * Checks again that the node may stop, because another controller may have failed during the drain. Then transfers etcd
 * leadership away from it.
 */
export const prepareToStop = pipeline((_: HostOperation) => [requireRestartable, giveUpLeadership]);

/** Restarts k0s with another binary. */
export const switchVersion = pipeline((operation: HostOperation, { changes, replaceBinary, stopped }: Switch) => [
    prepareToStop,
    operation.kind === "controller" && lengthenLock,
    // Write files as late as possible: the running k0s reloads containerd drop-ins, and may not understand those for
    // the other version.
    changes.files && [putFiles, step(removeOldDropIns, changes)],
    replaceBinary,
    step(restartReinstalled, { stopped }, () => undefined),
]);

/**
 * Removes obsolete containerd drop-ins. Other obsolete files stay until the settings that refer to them have changed.
 */
export const removeOldDropIns = pipeline((_: HostOperation, changes: FileChanges) =>
    step(dropFilesExcept, changes, (path) => !isContainerdDropIn(path)),
);

/**
 * Removes the files that the program no longer lists. A file from the last successful run is kept if `stays` returns
 * true for it.
 */
export const dropFilesExcept = pipeline(
    (operation: HostOperation, { previous }: FileChanges, stays: (path: string) => boolean) => {
        const { inputs } = operation;
        const kept = Object.entries(previous.files).filter(([path]) => stays(path));
        const files = { ...Object.fromEntries(kept), ...inputs.files };
        return on({ ...operation, inputs: { ...inputs, files } }, step(dropFiles, previous.files));
    },
);

export const verifySwitched = pipeline(({ kind }: HostOperation, change: VersionChange) => [
    waitForRestarted,
    verifyRestarted,
    kind === "controller" && waitForKubelet,
    step(verifyVersion, change),
    relabelSelinux,
    waitForNode,
]);

/**
 * Restores the previous binary. The failed upgrade has already drained the node and still blocks other nodes, so this
 * neither drains nor waits for `maxUnavailable`.
 */
export const rollBackUpgrade = pipeline(
    (_: HostOperation, rollback: Rollback, changes: FileChanges, stopped: boolean) => [
        requireRestartable,
        step(verifyAndStopForRollback, rollback),
        step(switchVersion, {
            changes,
            replaceBinary: step(restoreBinary, rollback),
            stopped: stopped || rollback.untouched !== undefined,
        }),
        step(verifySwitched, rollback),
    ],
);
