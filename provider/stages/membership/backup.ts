import { existsSync } from "node:fs";
import type { Deadline } from "../../basics/deadline";
import { EngineGoneError } from "../../basics/engine";
import { messageOf } from "../../basics/errors";
import { canReuseBackupForJoins, isBackupCurrent } from "../../decide/plans/backup-reuse";
import type { BackupContext, StoredArchive } from "../../model/backups";
import { newBundleChecksums } from "../../model/image-bundles";
import type { NodeInputs } from "../../model/inputs";
import type { Operation } from "../operation";
import { action, milestone, onlyIf } from "../stage";
import {
    type BackupTrigger,
    backUpOnHelper,
    backUpToDirectory,
    describeArchive,
    isMembershipChange,
} from "./backup-archive";
import { handOverFirstBackup } from "./backup-handover";

const PRE_BACKUP_STAGE = "pre-operation backup";

type Change = Exclude<BackupTrigger["change"], "backup">;

/**
 * Backs up the cluster before an etcd membership change (safety.md 23; MKE 4 "Add nodes", "Pre-operation backup"). A
 * failure aborts the operation. The backup runs on the helper: the controller through which the operation accesses the
 * cluster, which may be the node itself. `change` appears in the archive's name.
 */
export const backUpBefore = onlyIf(
    isBackupEnabled,
    milestone(
        PRE_BACKUP_STAGE,
        ({ timeouts }) => timeouts.backup,
        (operation: Operation, change: Change, deadline: Deadline) =>
            takeOrReuseBackup(operation, { when: "before", change }, deadline),
    ),
);

/** Restoring this backup returns to the old version, so it needs the old image bundles but not the upgrade's. */
export const backUpBeforeUpgrade = onlyIf(
    (operation: Operation, _: NodeInputs) => isBackupEnabled(operation, "upgrade"),
    milestone(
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

const takePostOperationBackup = onlyIf(
    isBackupEnabled,
    milestone(
        "post-operation backup",
        ({ timeouts }) => timeouts.backup,
        (operation: Operation, change: Change, deadline: Deadline) =>
            takeOrReuseBackup(operation, { when: "after", change }, deadline),
    ),
);

/** Backs up the cluster after the change (MKE 4 "Post-operation backup"). A failure only logs a warning. */
export const backUpAfter = action(async (operation: Operation, change: Change) => {
    try {
        await takePostOperationBackup(operation, change);
    } catch (error) {
        if (error instanceof EngineGoneError) throw error;
        operation.log.warn(`the post-operation backup failed: ${messageOf(error)}`);
    }
}, takePostOperationBackup.titles);

function isBackupEnabled({ inputs }: Operation, _: Change): boolean {
    return !inputs.backup.skip;
}

async function takeOrReuseBackup(operation: Operation, trigger: BackupTrigger, deadline: Deadline): Promise<string> {
    const reusedArchive = await findReusableBackup(operation, trigger, deadline);
    const archive = reusedArchive ?? (await takeNewBackup(operation, trigger, deadline));
    const { host } = archive;
    if (trigger.change === "remove" && host !== undefined)
        await handOverFirstBackup(operation, { ...archive, host }, deadline);
    return `${reusedArchive === undefined ? "" : "reusing "}${describeArchive(archive)}`;
}

async function takeNewBackup(operation: Operation, trigger: BackupTrigger, deadline: Deadline): Promise<StoredArchive> {
    const { backups, inputs } = operation;
    const { directory } = inputs.backup;
    backups.reusableBackup = undefined;
    const context = trigger.when === "after" ? await readBackupContext(operation) : undefined;
    const archive = await (directory === undefined
        ? backUpOnHelper(operation, trigger, deadline)
        : backUpToDirectory(operation, trigger, directory, deadline));
    if (context !== undefined) {
        const isOfNewCluster = trigger.change === "add" && context.memberIds.length === 1;
        backups.reusableBackup = { ...context, archive, isOfNewCluster };
    }
    return archive;
}

/**
 * Returns this run's previous backup if it makes a new one unnecessary. Before a removal, an archive on a controller
 * must be on the helper, because any other controller may be the one that is removed.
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
    const isIntact = (await cluster.helper.sha256(archive.path, deadline)) === archive.sha256;
    return isIntact ? { ...archive, host: cluster.helper } : undefined;
}

async function readBackupContext({ cluster, inputs }: Operation): Promise<BackupContext> {
    const { members } = await cluster.etcd.members();
    return { settings: inputs.backup, memberIds: members.map(({ id }) => id), startedAt: Date.now() };
}
