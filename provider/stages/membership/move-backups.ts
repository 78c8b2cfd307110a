/**
 * A backup on a controller is unencrypted, and holds the CA key and every Secret. So before a controller is erased, its
 * backups move to another one (safety.md 23), as do the etcd data and keys that a restore has preserved (safety.md 33).
 * Whatever cannot be moved stays, and causes a warning.
 */
import { posix } from "node:path";
import type { Host } from "../../adapters/host";
import type { FileFacts } from "../../adapters/host/host-assets";
import { bestEffort } from "../../basics/best-effort";
import type { Deadline } from "../../basics/deadline";
import { type MkeError, reasonOf, recover } from "../../basics/errors";
import { formatMessage } from "../../basics/message";
import { retryingTransfer } from "../../basics/retry";
import { formatCount, formatMiB, shortList } from "../../basics/text";
import { hasRoomForBackup, listBackupHeirs } from "../../decide/backups/backup-heirs";
import { PRESERVE_DIRECTORY } from "../../model/machine/directory-entries";
import type { HostOperation } from "../operation";
import { stage } from "../stage";
import { BACKUP_DIRECTORY } from "./backup-archive";

/** The names that backup.sh gives its files. Any other file in the directory is the user's. */
const ARCHIVE = /^\d{8}T\d{6}Z-[^/]+-(before|after)-[a-z]+\.tar\.gz$/;
const BUNDLE = /^bundles\/[0-9a-f]{64}\.tar$/;
const LEFTOVER = /^\.(unfinished|outgoing|pulumi-mke-upload)-/;
/** The name that fence.sh gives its directory. */
const FENCED = "????????T??????Z-etcd-??????";
const ROOT = posix.dirname(BACKUP_DIRECTORY);

export const moveBackups = stage(
    "moving backups",
    ({ timeouts }) => timeouts.backup,
    async (operation: HostOperation, deadline: Deadline) => {
        const { target, log } = operation;
        const reasons = new Set<string>();
        const onFailure = (error: MkeError): void => void reasons.add(reasonOf(error));
        const kept = await bestEffort(moveAll(operation, reasons, deadline), onFailure);
        if (kept?.length === 0) return;
        const names = kept?.map((path) => posix.relative(ROOT, path)) ?? [];
        log.warn(
            formatMessage({
                what: `backups with the cluster's keys stay in ${target.address}:${ROOT}`,
                evidence: [...(names.length > 0 ? [`not moved: ${shortList(names)}`] : []), ...reasons],
                advice: "Copy those that you need, and delete the directory before you hand the machine over.",
            }),
        );
    },
);

/** Returns the paths that are still on the host, and adds the causes to `reasons`. */
async function moveAll(operation: HostOperation, reasons: Set<string>, deadline: Deadline): Promise<string[]> {
    const { target, peers, log } = operation;
    const paths = await target.assets.listFiles(BACKUP_DIRECTORY, deadline);
    const select = (name: RegExp): string[] =>
        paths.filter((path) => name.test(posix.relative(BACKUP_DIRECTORY, path)));
    if (select(LEFTOVER).length > 0) await target.removeFiles(select(LEFTOVER), deadline);
    const fenced = await target.assets.listTrees(PRESERVE_DIRECTORY, FENCED, deadline);
    // The bundles come last, because they hold no keys, and are far larger.
    const allPaths = [...select(ARCHIVE), ...fenced, ...select(BUNDLE)];
    if (allPaths.length === 0) return [];
    const files = await target.assets.statFiles(allPaths, deadline);
    const remaining = new Set(allPaths.map(backupOf));
    const heirs = listBackupHeirs({ ...operation, owner: operation.inputs.owner, departures: operation.departures() });
    if (heirs.length === 0) reasons.add("no other controller is healthy");
    for (const member of heirs) {
        if (remaining.size === 0) break;
        const heir = (await peers.openMember(member))?.target;
        if (heir === undefined) {
            reasons.add(`${member.name} cannot be reached over SSH`);
            continue;
        }
        const countBefore = remaining.size;
        for (const backup of remaining) {
            const parts = files.filter(({ path }) => backupOf(path) === backup);
            const obstacle = await recover(moveFiles(parts, target, heir, deadline), "any", reasonOf);
            if (obstacle === undefined) remaining.delete(backup);
            else reasons.add(obstacle);
        }
        const count = countBefore - remaining.size;
        if (count > 0) log.line(`moved ${formatCount(count, "backup file")} to ${heir.address}:${ROOT}`);
    }
    return [...remaining];
}

/** The file itself, or the preserved directory that it belongs to, which must not be split between two hosts. */
function backupOf(path: string): string {
    const [name = ""] = posix.relative(PRESERVE_DIRECTORY, path).split("/");
    return name === ".." ? path : posix.join(PRESERVE_DIRECTORY, name);
}

/** Deletes the originals once all are copied. Returns the reason if one does not fit. */
async function moveFiles(
    files: readonly FileFacts[],
    source: Host,
    heir: Host,
    deadline: Deadline,
): Promise<string | undefined> {
    for (const file of files) {
        const obstacle = await copyFile(file, source, heir, deadline);
        if (obstacle !== undefined) return obstacle;
    }
    await source.removeFiles(
        files.map(({ path }) => path),
        deadline,
    );
    return undefined;
}

/** An interrupted removal may have made the copy already. */
async function copyFile(file: FileFacts, source: Host, heir: Host, deadline: Deadline): Promise<string | undefined> {
    const { path, sha256 = "", sizeAndMtime = "" } = file;
    const size = Number.parseInt(sizeAndMtime, 10);
    const copy = async (): Promise<void> => {
        const { content } = await source.openFile(path, deadline);
        // The upload gets its name only if its checksum matches.
        await heir
            .putFile({ path, mode: 0o600, user: "0", group: "0", isNew: true }, content, { size, sha256 }, deadline)
            .finally(() => content.destroy());
    };
    if ((await heir.sha256(path, deadline)) !== sha256) {
        const names = posix.relative(ROOT, path).split("/");
        const directories = names.map((_, depth) => posix.join(ROOT, ...names.slice(0, depth)));
        await heir.assets.makeDirectories(
            directories.map((directory) => ({ path: directory, mode: 0o700 })),
            deadline,
        );
        const disk = await heir.volumes.describe({ path: directories[1] ?? ROOT, claimUid: "" }, deadline);
        if (!hasRoomForBackup(disk, size)) return `${heir.address} has only ${formatMiB(disk.bytes.free)} free`;
        await retryingTransfer(deadline, copy);
    }
    return undefined;
}
