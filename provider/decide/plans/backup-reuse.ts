import type { BackupContext, ReusableBackup } from "../../model/backups";
import type { BackupInputs } from "../../model/inputs";

/** The maximum age of a reused backup, in milliseconds. It limits the additional writes that a restore would lose. */
const MAX_AGE = 120_000;

/** A run that creates a cluster takes one backup, which serves all of its joins. */
export function coversJoins(previous: ReusableBackup, settings: BackupInputs): boolean {
    return previous.isOfNewCluster && hasSameDestination(previous.settings, settings);
}

/** True if the backup after one membership change can serve as the backup before the next. */
export function isStillCurrent(previous: BackupContext, now: BackupContext): boolean {
    const age = now.time - previous.time;
    const hasSameMembers =
        previous.memberIds.length === now.memberIds.length &&
        previous.memberIds.every((id) => now.memberIds.includes(id));
    return age >= 0 && age <= MAX_AGE && hasSameMembers && hasSameDestination(previous.settings, now.settings);
}

function hasSameDestination(one: BackupInputs, other: BackupInputs): boolean {
    return one.directory === other.directory && one.passphrase === other.passphrase;
}
