/** Copies one backup to another controller. An original is deleted only after this call has written a distinct copy to disk. */
import { randomUUID } from "node:crypto";
import { posix } from "node:path";
import type { Host } from "../../adapters/host";
import type { FileFacts } from "../../adapters/host/host-assets";
import type { Deadline } from "../../basics/deadline";
import { retryingTransfer } from "../../basics/retry";
import { formatMiB } from "../../basics/text";
import { hasRoomForBackup } from "../../decide/backups/backup-heirs";
import { mayBeSharedFileSystem } from "../../decide/workloads/target-disks";
import { isNetworkFileSystem } from "../../decide/workloads/volumes";
import { BACKUP_DIRECTORY } from "./backup-archive";

export const ROOT = posix.dirname(BACKUP_DIRECTORY);

export interface Backup {
    /** A file, or a preserved directory, which must not be split between two hosts. */
    readonly path: string;
    readonly files: readonly FileFacts[];
    readonly fileSystem: string;
    /** The destination of a file that is not ours to delete. All others keep their paths. */
    readonly copyPath?: string | undefined;
}

/** "shared": both hosts have the same directory, so the backup stays where it is. */
export type Transfer = "moved" | "copied" | "shared" | { readonly obstacle: string };

export async function transferBackup(backup: Backup, source: Host, heir: Host, deadline: Deadline): Promise<Transfer> {
    const { path, files, fileSystem, copyPath } = backup;
    const directory = posix.dirname(copyPath ?? path);
    await makeDirectory(heir, directory, deadline);
    if (copyPath === undefined && (await isSameDirectory(directory, source, heir, deadline))) {
        const isExported = isNetworkFileSystem(await heir.volumes.fileSystemOf(directory, deadline));
        return isExported ? { obstacle: `${heir.address} mounts ${directory} from this host` } : "shared";
    }
    for (const file of files) {
        const destination = copyPath ?? file.path;
        if (posix.dirname(destination) !== directory) await makeDirectory(heir, posix.dirname(destination), deadline);
        const obstacle = await copyFile(file, destination, source, heir, deadline);
        if (obstacle !== undefined) return { obstacle };
    }
    if (copyPath !== undefined) return "copied";
    // A client of object storage, for example, may cache its listing, and miss the other host's file.
    if (mayBeSharedFileSystem(fileSystem))
        return { obstacle: `${directory} is on ${fileSystem}, so the copy on ${heir.address} may be the same file` };
    await source.removeFiles(
        files.map((file) => file.path),
        deadline,
    );
    return "moved";
}

/** Neither checksums nor device numbers tell a copy from a second mount. The name is new, so no cache has an answer for it. */
async function isSameDirectory(directory: string, source: Host, heir: Host, deadline: Deadline): Promise<boolean> {
    const probe = `${directory}/.pulumi-mke-probe-${randomUUID()}`;
    await heir.writeFile(probe, "", 0o600, deadline);
    const isSame = await source.exists(probe, deadline);
    await heir.removeFiles([probe], deadline);
    return isSame;
}

/** Returns the reason if the heir cannot take the file. An earlier copy is written again, because it may not be on disk. */
async function copyFile(
    { path: from, sha256 = "", sizeAndMtime = "" }: FileFacts,
    path: string,
    source: Host,
    heir: Host,
    deadline: Deadline,
): Promise<string | undefined> {
    const size = Number.parseInt(sizeAndMtime, 10);
    const disk = await heir.volumes.describe({ path: posix.dirname(path), claimUid: "" }, deadline);
    if (!hasRoomForBackup(disk, size)) return `${heir.address} has only ${formatMiB(disk.bytes.free)} free`;
    await retryingTransfer(deadline, async () => {
        const isNew = (await heir.sha256(path, deadline)) !== sha256;
        const { content } = await source.openFile(from, deadline);
        // The upload gets its name only if its checksum matches, and it is on disk.
        await heir
            .putFile({ path, mode: 0o600, user: "0", group: "0", isNew }, content, { size, sha256 }, deadline)
            .finally(() => content.destroy());
    });
    return undefined;
}

function makeDirectory(host: Host, directory: string, deadline: Deadline): Promise<void> {
    const names = ["", ...posix.relative(ROOT, directory).split("/")];
    const paths = names.map((_, depth) => posix.join(ROOT, ...names.slice(0, depth + 1)));
    return host.assets.makeDirectories(
        paths.map((path) => ({ path, mode: 0o700 })),
        deadline,
    );
}
