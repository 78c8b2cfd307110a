import { formatMessage } from "../../basics/message";
import type { Deadline } from "../../basics/deadline";
import { messageOf } from "../../basics/errors";
import type { HostedArchive, StoredFile } from "../../model/recovery/backups";
import type { Operation } from "../operation";
import { describeArchive } from "./backup-archive";
import { retryingTransfer } from "../../basics/retry";

/** Milliseconds to reach the host that has the archive. It may be dead, which must not hold up its removal. */
const REACH_TIMEOUT_MS = 20_000;

/**
 * Keeps the first backup of a `pulumi up` on a controller that is still in the cluster. That backup matters because it
 * holds the cluster's state from before the run's etcd membership changes.
 *
 * A backup is stored on the "helper" (`cluster.helperController`), the controller through which an operation accesses
 * the cluster. The same run may remove that controller later, so each removal copies the first backup to its own
 * helper. For example, the first backup is on c2, and c2 is now being removed with c4 as the helper. The backup is
 * copied to c4.
 *
 * A failed copy only causes a warning. `currentBackup`, the backup of the current removal, then counts as the first
 * backup.
 */
export async function handOverFirstBackup(
    operation: Operation,
    currentBackup: HostedArchive,
    deadline: Deadline,
): Promise<void> {
    const { backups, cluster, log } = operation;
    const { firstArchive } = backups;
    if (firstArchive === undefined || firstArchive.host === cluster.helperController) return;
    try {
        if ((await cluster.helperController.sha256(firstArchive.path, deadline)) !== firstArchive.sha256)
            await copyArchiveToHelper(firstArchive, operation, deadline);
        backups.firstArchive = { ...firstArchive, host: cluster.helperController };
    } catch (error) {
        backups.firstArchive = currentBackup;
        const what = `the run's first backup, ${describeArchive(firstArchive)}, was not copied to ${cluster.helperController.address}`;
        log.warn(formatMessage({ what, evidence: messageOf(error) }));
    }
}

/**
 * Streams the archive from one SSH connection into the other. The backup that was just taken on the helper has already
 * created the destination directory, with mode 0700.
 */
async function copyArchiveToHelper(
    archive: HostedArchive,
    { cluster, log }: Operation,
    deadline: Deadline,
): Promise<void> {
    const { host, bundles = [] } = archive;
    if (!(await host.exists(archive.path, deadline.within(REACH_TIMEOUT_MS)))) throw new Error("it no longer exists");
    const copy = async ({ path, size, sha256 }: StoredFile): Promise<void> => {
        const { content } = await host.openFile(path, deadline);
        const file = { path, mode: 0o600, user: "0", group: "0", isNew: path === archive.path };
        await cluster.helperController
            .putFile(file, content, { size, sha256 }, deadline)
            .finally(() => content.destroy());
    };
    await retryingTransfer(deadline, () => copy(archive));
    // The archive can be restored without its bundles, which are far larger and may not fit.
    for (const bundle of bundles)
        await copy(bundle).catch((error: unknown) =>
            log.warn(
                formatMessage({
                    what: `the first backup's image bundle ${bundle.path} was not copied`,
                    evidence: messageOf(error),
                }),
            ),
        );
    log.line(`copied the run's first backup to ${describeArchive({ ...archive, host: cluster.helperController })}`);
}
