/**
 * pulumi-mke can back up the cluster before and after each etcd membership change. If one `pulumi up` adds c2 and then
 * c3, the backups "after c2" and "before c3" would be almost identical. This file decides when the previous backup can
 * be reused instead of taking a new backup.
 */
import type { BackupContext, ReusableBackup } from "../../model/recovery/backups";
import type { BackupInputs } from "../../model/inputs";

/** In milliseconds. A reused backup must be recent, because a restore loses every write made since the backup. */
const MAX_AGE = 120_000;

/**
 * True if this Pulumi run created the cluster and backed up its first controller to the same destination. The other
 * controllers that join in this run then reuse that backup, regardless of its age.
 */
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
