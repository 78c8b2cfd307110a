import { existsSync } from "node:fs";
import type { Deadline } from "../../basics/deadline";
import { EngineGoneError } from "../../basics/engine";
import { messageOf } from "../../basics/errors";
import { coversJoins, isStillCurrent } from "../../decide/plans/backup-reuse";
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

const BEFORE = "pre-operation backup";

type Change = Exclude<BackupTrigger["change"], "backup">;

/**
 * Backs up the cluster before an etcd membership change (safety.md 23; MKE 4 "Add nodes", "Pre-operation backup"). A
 * failure aborts the operation. The backup runs on the helper: the controller through which the operation accesses the
 * cluster, which may be the node itself. `change` appears in the archive's name.
 */
export const backUpBefore = onlyIf(
    isWanted,
    milestone(
        BEFORE,
        ({ timeouts }) => timeouts.backup,
        (operation: Operation, change: Change, deadline: Deadline) =>
            take(operation, { when: "before", change }, deadline),
    ),
);

/** Restoring this backup returns to the old version, so it needs the old image bundles but not the upgrade's. */
export const backUpBeforeUpgrade = onlyIf(
    (operation: Operation, _: NodeInputs) => isWanted(operation, "upgrade"),
    milestone(
        BEFORE,
        ({ timeouts }) => timeouts.backup,
        (operation: Operation, previous: NodeInputs, deadline: Deadline) =>
            take(
                operation,
                { when: "before", change: "upgrade", newBundles: newBundleChecksums(operation.inputs, previous) },
                deadline,
            ),
    ),
);

const takePostOperationBackup = onlyIf(
    isWanted,
    milestone(
        "post-operation backup",
        ({ timeouts }) => timeouts.backup,
        (operation: Operation, change: Change, deadline: Deadline) =>
            take(operation, { when: "after", change }, deadline),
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

function isWanted({ inputs }: Operation, _: Change): boolean {
    return !inputs.backup.skip;
}

async function take(operation: Operation, moment: BackupTrigger, deadline: Deadline): Promise<string> {
    const reused = await findReusable(operation, moment, deadline);
    const archive = reused ?? (await takeNewBackup(operation, moment, deadline));
    const { host } = archive;
    if (moment.change === "remove" && host !== undefined)
        await handOverFirstBackup(operation, { ...archive, host }, deadline);
    return `${reused === undefined ? "" : "reusing "}${describeArchive(archive)}`;
}

async function takeNewBackup(operation: Operation, moment: BackupTrigger, deadline: Deadline): Promise<StoredArchive> {
    const { backups, inputs } = operation;
    const { directory } = inputs.backup;
    backups.reusable = undefined;
    const context = moment.when === "after" ? await contextOf(operation) : undefined;
    const archive = await (directory === undefined
        ? backUpOnHelper(operation, moment, deadline)
        : backUpToDirectory(operation, moment, directory, deadline));
    if (context !== undefined) {
        const isOfNewCluster = moment.change === "add" && context.memberIds.length === 1;
        backups.reusable = { ...context, archive, isOfNewCluster };
    }
    return archive;
}

/**
 * Returns this run's previous backup if it makes a new one unnecessary. Before a removal, an archive on a controller
 * must be on the helper, because any other controller may be the one that is removed.
 */
async function findReusable(
    operation: Operation,
    { when, change }: BackupTrigger,
    deadline: Deadline,
): Promise<StoredArchive | undefined> {
    const { backups, cluster, inputs } = operation;
    const previous = backups.reusable;
    if (previous === undefined || !isMembershipChange(change)) return undefined;
    const { archive } = previous;
    if (change === "add" && coversJoins(previous, inputs.backup)) return archive;
    if (when === "after" || !isStillCurrent(previous, await contextOf(operation))) return undefined;
    if (archive.host === undefined) return existsSync(archive.path) ? archive : undefined;
    const isIntact = (await cluster.helper.sha256(archive.path, deadline)) === archive.sha256;
    return isIntact ? { ...archive, host: cluster.helper } : undefined;
}

async function contextOf({ cluster, inputs }: Operation): Promise<BackupContext> {
    const { members } = await cluster.etcd.members();
    return { settings: inputs.backup, memberIds: members.map(({ id }) => id), time: Date.now() };
}
