/** A backup before an upgrade stores its image bundles beside the archive, on the controller. A restore fetches them. */
import type { Archive } from "../adapters/backup/archive";
import type { TarEntry } from "../adapters/backup/tar";
import type { HostView } from "../adapters/host";
import { Deadline } from "../basics/deadline";
import { LocalFileError, MkeError, reasonOf } from "../basics/errors";
import { prefixedLog } from "../basics/log";
import type { NodeInputs } from "../model/inputs";
import type { StoredFile } from "../model/recovery/backups";
import { sha256OfInput } from "../stages/files/managed-files";
import { BUNDLE_DIRECTORY } from "../stages/membership/backup-archive";
import { commandDeadline } from "../stages/timing";

/**
 * Adds the omitted bundles that one of `hosts` has. The result's `omittedBundles` lists only those that neither a host
 * nor the target's `files` can supply.
 */
export async function withStoredBundles(
    archive: Archive,
    hosts: readonly HostView[],
    { files, timeouts }: NodeInputs,
): Promise<Archive> {
    const bundles = [...archive.bundles];
    const omittedBundles: StoredFile[] = [];
    let addedBytes = 0;
    for (const bundle of archive.facts.omittedBundles) {
        const file = files[bundle.path];
        if (file !== undefined && (await sha256OfInput(bundle.path, file)) === bundle.sha256) continue;
        let entry: TarEntry | undefined;
        for (const host of hosts)
            entry ??= await download(archive, bundle, host, Deadline.afterSeconds(timeouts.files));
        if (entry === undefined) omittedBundles.push(bundle);
        else {
            bundles.push(entry);
            addedBytes += bundle.size;
        }
    }
    const sizes = { ...archive.facts.sizes, bundles: archive.facts.sizes.bundles + addedBytes };
    return { ...archive, bundles, facts: { ...archive.facts, omittedBundles, sizes } };
}

async function download(
    archive: Archive,
    bundle: StoredFile,
    host: HostView,
    deadline: Deadline,
): Promise<TarEntry | undefined> {
    const path = `${BUNDLE_DIRECTORY}/${bundle.sha256}.tar`;
    const log = prefixedLog(host.address);
    try {
        if (!(await host.exists(path, commandDeadline()))) return undefined;
        log.line(`reading the backup's image bundle ${path}`);
        const entry = await archive.storeBundle(bundle, (await host.openFile(path, deadline)).content);
        if (entry === undefined) log.warn(`${path} is damaged`);
        return entry;
    } catch (error) {
        if (!(error instanceof MkeError) || error instanceof LocalFileError) throw error;
        log.warn(`${path} cannot be read: ${reasonOf(error)}`);
        return undefined;
    }
}
