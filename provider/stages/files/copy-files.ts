import { posix } from "node:path";
import type { FileFacts, PathPermissions } from "../../adapters/host/host-assets";
import type { Deadline } from "../../basics/deadline";
import { RefusedError } from "../../basics/errors";
import type { HostOperation, HostContext } from "../operation";
import { recordCreatedItems, getCreatedItems } from "../record-operation";

/** The state of one path on the helper (the existing controller that files are copied from) and on the target host. */
export interface FileOnBothHosts {
    readonly helper: FileFacts;
    readonly target: FileFacts;
}

/** Files and directories that the target gets from the helper. Contents are held in memory only. */
export interface CopyPlan {
    readonly files: readonly PlannedFile[];
    /** Directories to create, parents first. */
    readonly directories: readonly PathPermissions[];
    /** Existing paths whose owner no longer exists, such as the logs of a node that was removed from this host. */
    readonly ownerlessPaths: readonly PathPermissions[];
}

export interface PlannedFile extends PathPermissions {
    /** Undefined if an earlier run has already written the file, so that only its owner may need to be set. */
    readonly content: Buffer | undefined;
}

/** Inspects the paths and all their parent directories on both hosts. */
export async function inspectBothHosts(
    { cluster, target }: HostOperation,
    paths: readonly string[],
    deadline: Deadline,
): Promise<ReadonlyMap<string, FileOnBothHosts>> {
    const allPaths = [...new Set(paths.flatMap((path) => [...parentDirectories(path), path]))];
    const [helperFacts, targetFacts] = await Promise.all([
        cluster.helperController.assets.statFiles(allPaths, deadline),
        target.assets.statFiles(allPaths, deadline),
    ]);
    const factsByPath = new Map<string, FileOnBothHosts>();
    for (const [index, path] of allPaths.entries()) {
        const onHelper = helperFacts[index];
        const onTarget = targetFacts[index];
        if (onHelper !== undefined && onTarget !== undefined)
            factsByPath.set(path, { helper: onHelper, target: onTarget });
    }
    return factsByPath;
}

/** For example, `/etc` and `/etc/k0s` for `/etc/k0s/audit.yaml`. */
export function parentDirectories(path: string): string[] {
    const parents: string[] = [];
    let directory = posix.dirname(path);
    while (directory !== "/" && directory !== ".") {
        parents.unshift(directory);
        directory = posix.dirname(directory);
    }
    return parents;
}

/**
 * The parent directories that the target lacks or that an earlier run created, with their owners and modes on the
 * helper.
 */
export function findMissingDirectories(
    operation: HostOperation,
    paths: readonly string[],
    factsByPath: ReadonlyMap<string, FileOnBothHosts>,
): FileFacts[] {
    const requiredDirectories = [...new Set(paths.flatMap(parentDirectories))].sort(
        (a, b) => depth(a) - depth(b) || (a < b ? -1 : 1),
    );
    const createdDirectories = getCreatedItems(operation)?.directories ?? [];
    return requiredDirectories.flatMap((path) => {
        const bothHosts = factsByPath.get(path);
        const isNew = bothHosts?.target.kind === "absent" || createdDirectories.includes(path);
        return isNew && bothHosts?.helper.kind === "directory" ? [bothHosts.helper] : [];
    });
}

/** Reads those of the paths that are files on the helper, and plans their copies with the directories that they need. */
export async function planCopiesOf(
    operation: HostOperation,
    wantedPaths: readonly string[],
    factsByPath: ReadonlyMap<string, FileOnBothHosts>,
    { stage, deadline }: { readonly stage: string; readonly deadline: Deadline },
): Promise<CopyPlan> {
    const onHelper = wantedPaths.flatMap((path) => factsByPath.get(path)?.helper ?? []);
    const files: PlannedFile[] = [];
    for (const file of onHelper.filter(({ kind }) => kind === "file"))
        files.push({ ...file, content: await readOnHelper(operation, stage, file.path, deadline) });
    const paths = files.map(({ path }) => path);
    return { files, directories: findMissingDirectories(operation, paths, factsByPath), ownerlessPaths: [] };
}

/** True if pulumi-mke created this file, according to the host's marker. */
export function isManagedFile(operation: HostContext, path: string): boolean {
    return getCreatedItems(operation)?.files.includes(path) === true;
}

/**
 * Writes the planned files and returns their number. Root owns them at first, because `k0s install` may have yet to
 * create their owners.
 */
export async function writeCopiedFiles(operation: HostOperation, plan: CopyPlan, deadline: Deadline): Promise<number> {
    const { target } = operation;
    const { files, directories } = plan;
    const pathsOf = (items: readonly PathPermissions[]): string[] => items.map(({ path }) => path);
    await recordCreatedItems(operation, { files: pathsOf(files), directories: pathsOf(directories) }, deadline);
    await target.assets.makeDirectories(directories, deadline);
    let copiedCount = 0;
    for (const { path, content, mode } of files) {
        if (content === undefined) continue;
        await target.writeFile(path, content, mode, deadline);
        copiedCount += 1;
    }
    return copiedCount;
}

/** Throws if the file has disappeared since it was inspected. */
export async function readOnHelper(
    { cluster }: HostOperation,
    stage: string,
    path: string,
    deadline: Deadline,
): Promise<Buffer> {
    const content = await cluster.helperController.readFile(path, deadline);
    if (content !== undefined) return content;
    throw new RefusedError({
        stage,
        host: cluster.helperController.address,
        what: `${path} vanished before it could be copied`,
        advice: "Run again.",
    });
}

function depth(path: string): number {
    return path.split("/").length;
}
