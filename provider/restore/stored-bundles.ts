/** A backup before an upgrade stores its image bundles beside the archive, on the controller. A restore fetches them. */
import type { Archive } from "../adapters/backup/archive";
import type { TarEntry } from "../adapters/backup/tar";
import type { HostView } from "../adapters/host";
import { Deadline } from "../basics/deadline";
import { MkeError, reasonOf } from "../basics/errors";
import { prefixedLog } from "../basics/log";
import type { HostOpener } from "../cluster/shared-controller";
import type { RestorePlan } from "../decide/backups/plan-restore";
import { isProbed } from "../decide/backups/restore-hosts";
import type { StoredFile } from "../model/recovery/backups";
import type { BackupFacts } from "../model/recovery/restore";
import { sha256OfInput } from "../stages/files/managed-files";
import { BUNDLE_DIRECTORY } from "../stages/membership/backup-archive";
import type { Survey } from "./survey";

/** An omitted bundle, and a host that has an intact copy of it. */
type BundleCopy = StoredFile & { readonly host: HostView };

/**
 * Looks for the omitted bundles on the reachable controllers. The returned `backup` counts the size of the copies, and
 * its `omittedBundles` lists only those that neither a controller nor the target's `files` can supply.
 */
export async function findStoredBundles(
    { backup, target, others }: Survey,
    openHost: HostOpener,
): Promise<{ backup: BackupFacts; copies: BundleCopy[] }> {
    const { files, timeouts } = target.inputs;
    const hosts = [target, ...others]
        .filter((node) => isProbed(node) && node.inputs.role !== "worker")
        .map(({ inputs }) => openHost(inputs.host, inputs.connection));
    const copies: BundleCopy[] = [];
    const omittedBundles: StoredFile[] = [];
    for (const bundle of backup.omittedBundles) {
        const file = files[bundle.path];
        if (file !== undefined && (await sha256OfInput(bundle.path, file)) === bundle.sha256) continue;
        const host = await findHolder(bundle, hosts, timeouts.files);
        if (host === undefined) omittedBundles.push(bundle);
        else copies.push({ ...bundle, host });
    }
    const bundles = copies.reduce((sum, { size }) => sum + size, backup.sizes.bundles);
    return { backup: { ...backup, omittedBundles, sizes: { ...backup.sizes, bundles } }, copies };
}

async function findHolder(
    bundle: StoredFile,
    hosts: readonly HostView[],
    seconds: number,
): Promise<HostView | undefined> {
    const path = copyPathOf(bundle);
    for (const host of hosts) {
        const log = prefixedLog(host.address);
        try {
            const sha256 = await host.sha256(path, Deadline.afterSeconds(seconds));
            if (sha256 === bundle.sha256) return host;
            if (sha256 !== undefined) log.warn(`${path} is damaged`);
        } catch (error) {
            if (!(error instanceof MkeError)) throw error;
            log.warn(`${path} cannot be read: ${reasonOf(error)}`);
        }
    }
    return undefined;
}

/** Downloads nothing if an earlier run has completed the controller. */
export async function downloadBundles(
    archive: Archive,
    copies: readonly BundleCopy[],
    { progress, target }: RestorePlan,
): Promise<TarEntry[]> {
    const entries: TarEntry[] = [];
    for (const copy of progress === "serving" ? [] : copies) {
        const path = copyPathOf(copy);
        prefixedLog(copy.host.address).line(`reading the backup's image bundle ${path}`);
        const { content } = await copy.host.openFile(path, Deadline.afterSeconds(target.inputs.timeouts.files));
        entries.push(await archive.storeBundle(copy, content));
    }
    return entries;
}

function copyPathOf({ sha256 }: StoredFile): string {
    return `${BUNDLE_DIRECTORY}/${sha256}.tar`;
}
