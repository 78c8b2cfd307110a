/** An archive may only list its image bundles. A restore finds copies of them by their checksums. */
import { createReadStream, existsSync } from "node:fs";
import { dirname, join } from "node:path";
import type { Archive } from "../adapters/backup/archive";
import type { TarEntry } from "../adapters/backup/tar";
import type { HostView } from "../adapters/host";
import { sha256OfFile } from "../adapters/local/file-checksum";
import { bestEffort } from "../basics/best-effort";
import { Deadline } from "../basics/deadline";
import { reasonOf } from "../basics/errors";
import { type Log, prefixedLog } from "../basics/log";
import type { HostOpener } from "../cluster/shared-controller";
import type { RestorePlan } from "../decide/backups/plan-restore";
import { isProbed } from "../decide/backups/restore-hosts";
import { storedBundlePath, type StoredFile } from "../model/recovery/backups";
import type { BackupFacts } from "../model/recovery/restore";
import { sha256OfInput } from "../stages/files/managed-files";
import { BACKUP_DIRECTORY } from "../stages/membership/backup-archive";
import type { Survey } from "./survey";

/** A file that may have a bundle's content. Without a `host`, it is on this machine. */
interface Source {
    readonly host?: HostView;
    readonly path: string;
}

/** An omitted bundle, and an intact copy of it. */
type BundleCopy = StoredFile & { readonly source: Source };

/**
 * Looks for copies of the omitted bundles. The returned `backup` counts their size, and its `omittedBundles` lists only
 * the bundles that neither a copy nor the target's `files` can supply.
 */
export async function findStoredBundles(
    survey: Survey,
    archivePath: string,
    openHost: HostOpener,
): Promise<{ backup: BackupFacts; copies: BundleCopy[] }> {
    const { backup, target } = survey;
    const { files, timeouts } = target.inputs;
    const copies: BundleCopy[] = [];
    const omittedBundles: StoredFile[] = [];
    for (const bundle of backup.omittedBundles) {
        const file = files[bundle.path];
        // Ignore a read error here: `refuseInvalidLocalSources` reports it if the file is needed.
        if (file && (await bestEffort(sha256OfInput(bundle.path, file))) === bundle.sha256) continue;
        let source: Source | undefined;
        for (const candidate of listSources(bundle, survey, archivePath, openHost))
            source ??= (await isIntact(candidate, bundle, timeouts.files)) ? candidate : undefined;
        if (source === undefined) omittedBundles.push(bundle);
        else copies.push({ ...bundle, source });
    }
    const bundles = copies.reduce((sum, { size }) => sum + size, backup.sizes.bundles);
    return { backup: { ...backup, omittedBundles, sizes: { ...backup.sizes, bundles } }, copies };
}

/** Beside the local archive, beside a controller's archives, or on any node that still has the bundle from `files`. */
function listSources(
    bundle: StoredFile,
    { target, others }: Survey,
    archivePath: string,
    openHost: HostOpener,
): Source[] {
    const remoteSources = [target, ...others.filter(isProbed)].flatMap(({ inputs, host: { files = {} } }) => {
        const storedPaths = inputs.role === "worker" ? [] : [`${BACKUP_DIRECTORY}/${storedBundlePath(bundle)}`];
        const paths = [...storedPaths, ...Object.keys(files).filter((path) => files[path]?.sum === bundle.sha256)];
        return paths.map((path) => ({ host: openHost(inputs.host, inputs.connection), path }));
    });
    const localPath = join(dirname(archivePath), storedBundlePath(bundle));
    return existsSync(localPath) ? [{ path: localPath }, ...remoteSources] : remoteSources;
}

async function isIntact({ host, path }: Source, bundle: StoredFile, seconds: number): Promise<boolean> {
    try {
        const sha256 = await (host?.sha256(path, Deadline.afterSeconds(seconds)) ?? sha256OfFile(path));
        if (sha256 !== undefined && sha256 !== bundle.sha256) logOf(host).warn(`${path} is damaged`);
        return sha256 === bundle.sha256;
    } catch (error) {
        logOf(host).warn(`${path} cannot be read: ${reasonOf(error)}`);
        return false;
    }
}

/** Downloads nothing if an earlier run has completed the controller. */
export async function downloadBundles(
    archive: Archive,
    copies: readonly BundleCopy[],
    { progress, target }: RestorePlan,
): Promise<TarEntry[]> {
    const entries: TarEntry[] = [];
    for (const copy of progress === "serving" ? [] : copies) {
        const { host, path } = copy.source;
        logOf(host).line(`reading the backup's image bundle ${path}`);
        const deadline = Deadline.afterSeconds(target.inputs.timeouts.files);
        const content = host === undefined ? createReadStream(path) : (await host.openFile(path, deadline)).content;
        entries.push(await archive.storeBundle(copy, content));
    }
    return entries;
}

function logOf(host: HostView | undefined): Log {
    return prefixedLog(host?.address ?? "this machine");
}
