/**
 * Backs up the cluster before and after a change to its controllers.
 *
 * A backup runs on the helper: the controller through which the operation accesses the cluster. The helper may be the
 * node that is being changed. The archive stays on the helper, unless `backup.directory` names a directory on the
 * machine that runs Pulumi. In that case the archive's `host` is undefined.
 */
import { existsSync } from "node:fs";
import { formatMessage } from "../../basics/message";
import type { Deadline } from "../../basics/deadline";
import { isFailure, messageOf, recover } from "../../basics/errors";
import { canReuseBackupForJoins, isBackupCurrent } from "../../decide/backups/backup-reuse";
import type { BackupContext, StoredArchive } from "../../model/recovery/backups";
import { newBundleChecksums } from "../../model/machine/image-bundles";
import type { NodeInputs } from "../../model/inputs";
import type { Operation } from "../operation";
import { action, loggedStage, onlyIf } from "../stage";
import { waitForPendingImports } from "../upgrade/image-bundles";
import {
    type BackupTrigger,
    backUpOnHelper,
    backUpToDirectory,
    describeArchive,
    isMembershipChange,
} from "./backup-archive";
import { retryingTransfer } from "../../basics/retry";

const PRE_BACKUP_STAGE = "pre-operation backup";

/** The change that the backup protects. It appears in the archive's name. */
type Change = Exclude<BackupTrigger["change"], "backup">;

/**
 * Backs up the cluster before an etcd membership change (safety.md 23; MKE 4 "Add nodes", "Pre-operation backup"). A
 * failure aborts the operation.
 */
export const backUpBefore = onlyIf(
    isBackupEnabled,
    loggedStage(
        PRE_BACKUP_STAGE,
        ({ timeouts }) => timeouts.backup,
        (operation: Operation, change: Change, deadline: Deadline) =>
            takeOrReuseBackup(operation, { when: "before", change }, deadline),
    ),
);

/**
 * Backs up the cluster before a k0s upgrade. Restoring this backup returns the cluster to the old version, so the
 * backup needs only the old airgap image bundles. `newBundles` identifies the upgrade's bundles, which are left out.
 */
const takeUpgradeBackup = onlyIf(
    (operation: Operation, _: NodeInputs) => isBackupEnabled(operation, "upgrade"),
    loggedStage(
        PRE_BACKUP_STAGE,
        ({ timeouts }) => timeouts.backup,
        (operation: Operation, previous: NodeInputs, deadline: Deadline) =>
            takeOrReuseBackup(
                operation,
                { when: "before", change: "upgrade", newBundles: newBundleChecksums(operation.inputs, previous) },
                deadline,
            ),
    ),
);

export const backUpBeforeUpgrade = action(async (operation: Operation, previous: NodeInputs) => {
    await takeUpgradeBackup(operation, previous);
    await waitForPendingImports(operation);
}, takeUpgradeBackup.titles);

const takePostOperationBackup = onlyIf(
    isBackupEnabled,
    loggedStage(
        "post-operation backup",
        ({ timeouts }) => timeouts.backup,
        (operation: Operation, change: Change, deadline: Deadline) =>
            takeOrReuseBackup(operation, { when: "after", change }, deadline),
    ),
);

/** Backs up the cluster after the change (MKE 4 "Post-operation backup"). A failure only logs a warning. */
export const backUpAfter = action(async (operation: Operation, change: Change) => {
    await recover(takePostOperationBackup(operation, change), "any", (error) => {
        if (isFailure(error, "engine-gone")) throw error;
        operation.log.warn(formatMessage({ what: "the post-operation backup failed", evidence: messageOf(error) }));
    });
}, takePostOperationBackup.titles);

function isBackupEnabled({ inputs }: Operation, _: Change): boolean {
    return !inputs.backup.skip;
}

async function takeOrReuseBackup(operation: Operation, trigger: BackupTrigger, deadline: Deadline): Promise<string> {
    const reusedArchive = await findReusableBackup(operation, trigger, deadline);
    const archive = reusedArchive ?? (await takeNewBackup(operation, trigger, deadline));
    return `${reusedArchive === undefined ? "" : "reusing "}${describeArchive(archive)}`;
}

async function takeNewBackup(operation: Operation, trigger: BackupTrigger, deadline: Deadline): Promise<StoredArchive> {
    const { backups, inputs } = operation;
    const { directory } = inputs.backup;
    backups.reusableBackup = undefined;
    // Only a backup taken after a change can be reused. `context` is kept to decide later whether it is still current.
    const context = trigger.when === "after" ? await readBackupContext(operation) : undefined;
    const archive = await (directory === undefined
        ? backUpOnHelper(operation, trigger, deadline)
        : retryingTransfer(deadline, () => backUpToDirectory(operation, trigger, directory, deadline)));
    if (context !== undefined) {
        // If etcd has a single member after a controller was added, that controller has just created the cluster.
        const isOfNewCluster = trigger.change === "add" && context.memberIds.length === 1;
        backups.reusableBackup = { ...context, archive, isOfNewCluster };
    }
    return archive;
}

/**
 * Returns this Pulumi run's previous backup if a new backup is unnecessary. There are two cases:
 * - The run created the cluster. The backup of the new cluster then serves all of the run's joins.
 * - One membership change follows another. For example, the backup after adding c2 also serves as the backup before
 *   adding c3. The backup must be recent, and the etcd members must not have changed since.
 */
async function findReusableBackup(
    operation: Operation,
    { when, change }: BackupTrigger,
    deadline: Deadline,
): Promise<StoredArchive | undefined> {
    const { backups, cluster, inputs } = operation;
    const previous = backups.reusableBackup;
    if (previous === undefined || !isMembershipChange(change)) return undefined;
    const { archive } = previous;
    if (change === "add" && canReuseBackupForJoins(previous, inputs.backup)) return archive;
    if (when === "after" || !isBackupCurrent(previous, await readBackupContext(operation))) return undefined;
    if (archive.host === undefined) return existsSync(archive.path) ? archive : undefined;
    // Accept the archive only if the current helper has it. Any other controller may be about to be removed.
    const isIntact = (await cluster.helperController.sha256(archive.path, deadline)) === archive.sha256;
    return isIntact ? { ...archive, host: cluster.helperController } : undefined;
}

async function readBackupContext({ cluster, inputs }: Operation): Promise<BackupContext> {
    const { members } = await cluster.etcd.members();
    return { settings: inputs.backup, memberIds: members.map(({ id }) => id), startedAt: Date.now() };
}
