import type { BackupContext, ReusableBackup } from "../../model/backups";
import type { BackupInputs } from "../../model/inputs";

/** The maximum age of a reused backup, in milliseconds. It limits the additional writes that a restore would lose. */
const MAX_AGE = 120_000;

/** A run that creates a cluster takes one backup, which serves all of its joins. */
export function canReuseBackupForJoins(previous: ReusableBackup, settings: BackupInputs): boolean {
    return previous.isOfNewCluster && hasSameDestination(previous.settings, settings);
}

/** True if the backup after one membership change can serve as the backup before the next. */
export function isBackupCurrent(previous: BackupContext, current: BackupContext): boolean {
    const age = current.startedAt - previous.startedAt;
    const hasSameMembers =
        previous.memberIds.length === current.memberIds.length &&
        previous.memberIds.every((id) => current.memberIds.includes(id));
    return age >= 0 && age <= MAX_AGE && hasSameMembers && hasSameDestination(previous.settings, current.settings);
}

function hasSameDestination(a: BackupInputs, b: BackupInputs): boolean {
    return a.directory === b.directory && a.passphrase === b.passphrase;
}
