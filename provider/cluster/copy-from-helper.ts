/** Copies a file, such as the k0s binary, from an existing controller (the helper) for use on other hosts. */
import type { Readable } from "node:stream";
import type { Host } from "../adapters/host";
import { Spool } from "../adapters/local/spool";
import type { Deadline } from "../basics/deadline";

export interface HelperFile {
    readonly size: number;
    /** Undefined if the helper could not compute it. */
    readonly sha256: string | undefined;
    readonly content: Readable;
}

interface SharedDownload {
    readonly file: Promise<Omit<HelperFile, "content"> & { readonly spool: Spool }>;
    refCount: number;
}

/** The downloads in progress from each helper, by path. */
const downloadsByHelper = new WeakMap<Host, Map<string, SharedDownload>>();

/**
 * Copies a file from the helper. Concurrent callers share one download, so that ten joins load the controller no more
 * than one does.
 */
export async function copyFromHelper(
    helper: Host,
    path: string,
    { stage, deadline }: { readonly stage: string; readonly deadline: Deadline },
    copy: (file: HelperFile) => Promise<void>,
): Promise<void> {
    const downloads = downloadsByHelper.getOrInsert(helper, new Map());
    const start = (): SharedDownload => ({ file: startDownload(helper, path, stage, deadline), refCount: 0 });
    const download = downloads.getOrInsertComputed(path, start);
    download.refCount += 1;
    const evictDownload = (): void => {
        if (downloads.get(path) === download) downloads.delete(path);
    };
    try {
        const { spool, ...metadata } = await download.file;
        await copy({ ...metadata, content: spool.read() });
    } catch (error) {
        // Make later callers start a new download.
        evictDownload();
        throw error;
    } finally {
        download.refCount -= 1;
        if (download.refCount === 0) {
            evictDownload();
            await download.file.then(
                ({ spool }) => spool.close(),
                () => undefined,
            );
        }
    }
}

async function startDownload(helper: Host, path: string, stage: string, deadline: Deadline): SharedDownload["file"] {
    const [sha256, { size, content }] = await Promise.all([
        helper.sha256(path, deadline),
        helper.openFile(path, deadline),
    ]);
    return { sha256, size, spool: await Spool.fromStream(content, stage) };
}
