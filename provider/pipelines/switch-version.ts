/**
 * The steps that restart a node with another k0s binary, for an in-place upgrade or its rollback.
 *
 * A `pipeline` runs the listed steps in order and skips `false`. `step(f, x)` stands for the call `f(operation, x)`.
 */
import type { Rollback } from "../decide/upgrade/plan-rollback";
import type { VersionChange } from "../decide/upgrade/plan-upgrade";
import type { Changes } from "../decide/tasks/changes";
import { isContainerdDropIn } from "../model/versions/upgrade";
import { waitForMkeDefragmentation } from "../stages/mke/leaving-controller";
import { relabelBinaries } from "../stages/files/label-selinux";
import { findObsoleteFiles, removeManagedFiles, writeManagedFiles } from "../stages/files/managed-files";
import { discardSavedDropIns, hasSavedDropIns } from "../stages/files/saved-drop-ins";
import { moveEtcdLeadership } from "../stages/membership/leave-etcd";
import { waitForKubelet } from "../stages/node/wait-for-kubelet";
import type { HostOperation } from "../stages/operation";
import { extendLockLease } from "../stages/hold-lock";
import { findNodeMember, requireRestartable, restartWithNewSettings } from "../stages/service/reconfigure-service";
import { reinstateOldBundles, waitForPendingImports, wasRetired } from "../stages/upgrade/image-bundles";
import { verifyVersion } from "../stages/upgrade/progress";
import { capturePreviousInputs } from "../stages/record-operation";
import type { ReconfigurePlan } from "../stages/service/plan-reconfigure";
import { saveRestorePoint } from "../stages/service/restore-point";
import { rollBackBinary, verifyAndStopForRollback } from "../stages/upgrade/rollback";
import { withDropInRollback } from "./drop-in-rollback";
import { pipeline, step, type Steps } from "./pipeline";
import { reconfigureNode, RESTART_ONLY_PLAN } from "./reconfigure-node";
import { verifyAfterRestart, waitForK0sAfterRestart, waitForNodeAndProcesses } from "./restart";
import { syncManifests } from "../stages/manifests/sync-manifests";

type FileChanges = Pick<Changes, "files" | "dropIns" | "previous">;

interface VersionSwitch {
    readonly change: VersionChange;
    readonly changes: FileChanges;
    /** The change of settings that the same restart applies, if any. */
    readonly settings: ReconfigurePlan | undefined;
    /** Replaces the usual verification and the rollback of the settings, because it restores the previous binary. */
    readonly verifyOrFallBack?: Steps<HostOperation>;
    readonly replaceBinary: Steps<HostOperation>;
    /** True if the k0s service is stopped, so it must be enabled and started instead of restarted. */
    readonly isStopped: boolean;
    /** True if the running containerd can show whether the other version's will accept the drop-ins. */
    readonly checksDropIns?: boolean;
}

/**
 * Transfers etcd leadership away from this node, because stopping the leader would stall the API until the next
 * election.
 */
export const transferEtcdLeadership = pipeline((operation: HostOperation) => {
    const member = findNodeMember(operation);
    const mayBeLeader = member?.health === "healthy" && operation.clusterFacts.members.length > 1;
    return mayBeLeader && step(moveEtcdLeadership, operation.target, member);
});

/**
 * Checks again that the node may stop, because another controller may have failed during the drain. Then transfers etcd
 * leadership away from it.
 */
export const prepareToStop = pipeline((_: HostOperation) => [
    waitForMkeDefragmentation,
    requireRestartable,
    transferEtcdLeadership,
]);

/** Restarts k0s with another binary and the settings that go with it, and verifies the node. */
export const switchVersion = pipeline((operation: HostOperation, options: VersionSwitch) => {
    const { change, changes, settings, replaceBinary, isStopped, checksDropIns, verifyOrFallBack } = options;
    const restart = step(restartWithNewSettings, { stopped: isStopped }, () => undefined);
    const version = {
        replaceBinary,
        recovery: step(verifyNodeOnVersion, change),
        ownRestart: verifyOrFallBack && [restart, verifyOrFallBack],
    };
    const writeFiles = changes.files && [
        step(syncManifests, { isJoin: false }),
        writeManagedFiles,
        step(removeOldDropIns, changes),
    ];
    const triesDropIns = checksDropIns === true && (changes.dropIns || hasSavedDropIns(operation));
    return [
        // No backup has waited for them if another controller has joined at the new version since the preparation.
        operation.kind === "controller" && waitForPendingImports,
        prepareToStop,
        operation.kind === "controller" && extendLockLease,
        // This start loads new settings or encryption keys, and no other rollback could bring back the old ones.
        () => (settings ?? operation.progress.keyChange) && saveFilesAndWatchRestart(operation, changes, settings),
        // Write files as late as possible: the running k0s reloads containerd drop-ins, and may not understand those
        // for the other version. Nor may that version understand the saved ones.
        triesDropIns
            ? [step(withDropInRollback, writeFiles, { writesDropIns: changes.dropIns }), requireRestartable]
            : [discardSavedDropIns, writeFiles],
        settings === undefined
            ? [replaceBinary, restart, verifyOrFallBack || step(verifyVersionSwitch, change)]
            : step(reconfigureNode, { ...settings, restart: true }, { stopped: isStopped, version }),
    ];
});

async function saveFilesAndWatchRestart(
    operation: HostOperation,
    changes: FileChanges,
    plan = RESTART_ONLY_PLAN,
): Promise<void> {
    if (operation.kind === "controller") capturePreviousInputs(operation, changes.previous);
    if (changes.files) await saveRestorePoint(operation, changes.previous);
    await saveRestorePoint(operation, changes.previous, plan);
}

/**
 * Removes obsolete containerd drop-ins. Other obsolete files stay until the settings that refer to them have changed.
 */
export const removeOldDropIns = pipeline((_: HostOperation, changes: FileChanges) =>
    step(removeObsoleteFilesExcept, changes, (path) => !isContainerdDropIn(path)),
);

/**
 * Removes the files that the program no longer lists. A file from the last successful run is kept if `shouldKeep`
 * returns true for it. So is the old version's image bundle, which k0s must import after a rollback.
 */
export const removeObsoleteFilesExcept = pipeline(
    (operation: HostOperation, { previous }: FileChanges, shouldKeep: (path: string) => boolean) => {
        const isKept = (path: string): boolean =>
            (path in previous.files && shouldKeep(path)) || wasRetired(operation, path);
        return step(
            removeManagedFiles,
            findObsoleteFiles(operation, previous.files).filter((path) => !isKept(path)),
        );
    },
);

export const waitForVersion = pipeline((_: HostOperation, change: VersionChange) => [
    waitForK0sAfterRestart,
    verifyAfterRestart,
    step(waitForReportedVersion, change),
]);

const verifyNodeOnVersion = pipeline((_: HostOperation, change: VersionChange) => [
    step(waitForReportedVersion, change),
    waitForNodeAndProcesses,
]);

const waitForReportedVersion = pipeline(({ kind }: HostOperation, change: VersionChange) => [
    kind === "controller" && waitForKubelet,
    step(verifyVersion, change),
    relabelBinaries,
]);

export const verifyVersionSwitch = pipeline((_: HostOperation, change: VersionChange) => [
    step(waitForVersion, change),
    waitForNodeAndProcesses,
]);

/**
 * Restores the previous binary. The failed upgrade has already drained the node and still blocks other nodes, so this
 * neither drains nor waits for `maxUnavailable`.
 */
export const rollBackUpgrade = pipeline(
    (
        _: HostOperation,
        rollback: Rollback,
        { changes, settings, isStopped }: Pick<VersionSwitch, "changes" | "settings" | "isStopped">,
    ) => [
        requireRestartable,
        step(verifyAndStopForRollback, rollback),
        reinstateOldBundles,
        step(switchVersion, {
            change: rollback,
            changes,
            settings,
            replaceBinary: step(rollBackBinary, rollback),
            // If there are checksums to verify, `verifyAndStopForRollback` has stopped k0s.
            isStopped: isStopped || rollback.expectedChecksums !== undefined,
        }),
    ],
);
