/**
 * A backup on a controller is unencrypted, and holds the CA key and every Secret. So before a controller is erased, its
 * backups move to another one (safety.md 23), as do the etcd data and keys that a restore has preserved (safety.md 33).
 * MKE's scheduled backups are copied. Whatever cannot be transferred stays, and causes a warning. An outage
 * fails the removal instead, because the next run can still save the backups.
 */
import { posix } from "node:path";
import type { Host } from "../../adapters/host";
import { bestEffort } from "../../basics/best-effort";
import type { Deadline } from "../../basics/deadline";
import { ConnectionError, isFailure, type MkeError, OUTAGE, reasonOf, recover } from "../../basics/errors";
import { formatMessage } from "../../basics/message";
import { formatCount, shortList } from "../../basics/text";
import { listBackupHeirs } from "../../decide/backups/backup-heirs";
import { isMkeCopy, listExpiredMkeCopies, nameMkeCopies } from "../../decide/backups/mke-archives";
import { isNetworkFileSystem } from "../../decide/workloads/volumes";
import { PRESERVE_DIRECTORY } from "../../model/machine/directory-entries";
import { hasMke, type HostOperation } from "../operation";
import { stage } from "../stage";
import { BACKUP_DIRECTORY } from "./backup-archive";
import { type Backup, ROOT, transferBackup } from "./transfer-backup";

/** The names that backup.sh gives its files. Any other file in the directory is the user's. */
const ARCHIVE = /^\d{8}T\d{6}Z-[^/]+-(before|after)-[a-z]+\.tar\.gz$/;
const BUNDLE = /^bundles\/[0-9a-f]{64}\.tar$/;
const LEFTOVER = /^\.(unfinished|outgoing|pulumi-mke-upload|pulumi-mke-probe)-/;
/** The name that fence.sh gives its directory. */
const FENCED = "????????T??????Z-etcd-??????";
/** MKE prunes its own directory. */
const MKE_COPIES = `${BACKUP_DIRECTORY}/mke`;

const STAGE = "moving backups";

/** Why a backup has not been transferred. */
type Cause = string | MkeError;

export const moveBackups = stage(
    STAGE,
    ({ timeouts }) => timeouts.backup,
    async (operation: HostOperation, deadline: Deadline) => {
        const { address } = operation.target;
        const own = {
            what: `backups with the cluster's keys stay in ${address}:${ROOT}`,
            advice: "Copy those that you need, and delete the directory before you hand the machine over.",
        };
        await transferOrWarn(operation, listOwnBackups, own, deadline);
        const scheduled = {
            what: `MKE's scheduled backups on ${address} are LOST with its disk`,
            advice: "Copy them elsewhere before the machine is deleted.",
        };
        if (hasMke(operation)) await transferOrWarn(operation, listMkeBackups, scheduled, deadline);
    },
);

async function transferOrWarn(
    operation: HostOperation,
    list: (operation: HostOperation, deadline: Deadline) => Promise<Backup[]>,
    warning: { readonly what: string; readonly advice: string },
    deadline: Deadline,
): Promise<void> {
    const causes: Cause[] = [];
    const kept = await bestEffort(
        list(operation, deadline).then((backups) => transferAll(operation, backups, causes, deadline)),
        (error: MkeError) => void causes.push(error),
    );
    if (kept?.length === 0) return;
    const outage = causes.find((cause) => isFailure(cause, OUTAGE));
    if (outage !== undefined)
        throw outage.withAddedAdvice({ effect: "The host was not reset, because it may still have backups." });
    const reasons = new Set(causes.map(reasonOf));
    const names = kept?.map(({ path }) => path.replace(`${ROOT}/`, "")) ?? [];
    const evidence = [...(names.length > 0 ? [`not moved: ${shortList(names)}`] : []), ...reasons];
    operation.log.warn(formatMessage({ ...warning, evidence }));
}

async function listOwnBackups({ target }: HostOperation, deadline: Deadline): Promise<Backup[]> {
    const paths = await target.assets.listFiles(BACKUP_DIRECTORY, deadline);
    const select = (name: RegExp): string[] =>
        paths.filter((path) => name.test(posix.relative(BACKUP_DIRECTORY, path)));
    if (select(LEFTOVER).length > 0) await target.removeFiles(select(LEFTOVER), deadline);
    const fenced = await target.assets.listTrees(PRESERVE_DIRECTORY, FENCED, deadline);
    // The bundles come last, because they hold no keys, and are far larger.
    const allPaths = [...select(ARCHIVE), ...select(/^mke\//).filter(isMkeCopy), ...fenced, ...select(BUNDLE)];
    return describeLocalBackups(target, allPaths, deadline);
}

async function listMkeBackups({ cluster, target, nodeName }: HostOperation, deadline: Deadline): Promise<Backup[]> {
    const directory = (await cluster.kube.mke.config())?.backupSchedule?.path;
    if (directory === undefined) return [];
    const names = nameMkeCopies(await target.assets.listFileTimes(directory, deadline), nodeName);
    const backups = await describeLocalBackups(target, [...names.keys()], deadline);
    return backups.map((backup) => ({ ...backup, copyPath: `${MKE_COPIES}/${names.get(backup.path)}` }));
}

/** Omits backups on a network mount, which outlast the machine. */
async function describeLocalBackups(host: Host, paths: readonly string[], deadline: Deadline): Promise<Backup[]> {
    const backups: Backup[] = [];
    for (const [path, parts] of Map.groupBy(paths, backupOf)) {
        const fileSystem = await host.volumes.fileSystemOf(path, deadline);
        if (isNetworkFileSystem(fileSystem)) continue;
        // MKE may have pruned an archive since it was listed.
        const files = (await host.assets.statFiles(parts, deadline)).filter(({ kind }) => kind === "file");
        if (files.length > 0) backups.push({ path, files, fileSystem });
    }
    return backups;
}

/** The file itself, or the preserved directory that it belongs to. */
function backupOf(path: string): string {
    const [name = ""] = posix.relative(PRESERVE_DIRECTORY, path).split("/");
    return name === ".." ? path : posix.join(PRESERVE_DIRECTORY, name);
}

/** Returns the backups that no other controller has taken, and adds to `causes`. */
async function transferAll(
    operation: HostOperation,
    backups: readonly Backup[],
    causes: Cause[],
    deadline: Deadline,
): Promise<Backup[]> {
    const { target, peers, log } = operation;
    const remaining = new Set(backups);
    const heirs = listBackupHeirs({ ...operation, owner: operation.inputs.owner, departures: operation.departures() });
    if (heirs.length === 0) causes.push("no other controller is healthy");
    let unreachableCount = 0;
    for (const member of heirs) {
        if (remaining.size === 0) break;
        const heir = (await peers.openMember(member))?.target;
        if (heir === undefined) {
            const what = `${member.name} cannot be reached over SSH`;
            // A firewall may hide some controllers from this machine, but the run has just reached one.
            causes.push(++unreachableCount < heirs.length ? what : new ConnectionError({ stage: STAGE, what }));
            continue;
        }
        const counts = { moved: 0, copied: 0, shared: 0 };
        for (const backup of remaining) {
            const transfer = transferBackup(backup, target, heir, deadline);
            const result = await recover(transfer, "any", (error) => ({ obstacle: error }));
            if (typeof result === "object") causes.push(result.obstacle);
            else if (remaining.delete(backup)) counts[result] += 1;
        }
        const { moved, copied, shared } = counts;
        if (moved > 0) log.line(`moved ${formatCount(moved, "backup file")} to ${heir.address}:${ROOT}`);
        if (copied > 0) log.line(`copied ${formatCount(copied, "MKE backup")} to ${heir.address}:${MKE_COPIES}`);
        if (shared > 0) log.line(`left ${formatCount(shared, "backup file")} on storage that ${heir.address} shares`);
        // The next transfer repeats a retention that fails.
        if (moved + copied > 0 && hasMke(operation)) await bestEffort(pruneMkeCopies(heir, deadline));
    }
    return [...remaining];
}

async function pruneMkeCopies(host: Host, deadline: Deadline): Promise<void> {
    const expired = listExpiredMkeCopies(await host.assets.listFiles(MKE_COPIES, deadline));
    if (expired.length > 0) await host.removeFiles(expired, deadline);
}
