/**
 * Makes the files on a host match the node's `files` input. Only "managed" files, which pulumi-mke itself created, may
 * be overwritten or deleted. replaceable-files.ts has the exceptions.
 *
 * pulumi-mke tracks managed files in the host's marker, which holds:
 * - The paths of the files and directories that pulumi-mke created (`getCreatedItems`).
 * - An entry "<sha256> <size> <mtime>" for each file written for the `files` input (`recordedFiles`). While a file's
 *   size and mtime match its entry, the file need not be hashed again.
 *
 * Some files are "image bundles": archives of container images that k0s imports into containerd. Deleting a bundle
 * allows its images to be garbage collected. So if the program replaces the bundle for k0s 1.35 with the bundle for
 * 1.36, the old bundle must stay until the node has been upgraded.
 */
import { posix } from "node:path";
import { Readable } from "node:stream";
import { isDeepStrictEqual } from "node:util";
import type { FileFacts, PathPermissions } from "../../adapters/host/host-assets";
import { CONTAINERD_DROP_IN_DIR } from "../../adapters/k0s/containerd-config";
import { sha256OfFile } from "../../adapters/local/file-checksum";
import { withSharedFile } from "../../adapters/local/shared-file";
import { encryptionFileOf } from "../../decide/declared/config";
import type { Deadline } from "../../basics/deadline";
import { LocalFileError } from "../../basics/errors";
import { formatCount, formatList } from "../../basics/text";
import { desiredSha256 } from "../../model/options/files";
import {
    hasTemporaryName,
    isImageBundle,
    isNextBundle,
    nextBundlePath,
    partialUploadDirectory,
    prefetchedBundlePath,
    previousBundlePath,
    retiredBundlePath,
} from "../../model/machine/image-bundles";
import { isRecordedAs } from "../../model/machine/recorded-files";
import type { HostFile, NodeInputs } from "../../model/inputs";
import { isOlder } from "../../model/versions/k0s-version";
import type { InstallContext } from "../operation";
import { currentMarker, recordedFiles, recordManagedFiles, getCreatedItems, updateMarker } from "../record-operation";
import { action, loggedStage, nothingToDo, onlyIf, stage, withWarning } from "../stage";
import { COMMAND_SECONDS } from "../timing";
import { parentDirectories, isManagedFile } from "./copy-files";
import { withExistingOwner, toPathPermissions, refuseUnknownOwners } from "./owners";
import { hostRefusal } from "../refusal";
import { manifestNameOf } from "../../model/machine/manifest-files";
import { findWritePermissions, keepCopies, type WritePermission } from "./replaceable-files";
import { retryingTransfer } from "../../basics/retry";

const CHECK_STAGE = "checking files";
const COPY_STAGE = "copying files";
const DIRECTORY_MODE = 0o755;

interface DesiredFile extends PathPermissions {
    readonly file: HostFile;
    readonly sha256: string;
}

interface FileToWrite extends DesiredFile {
    readonly isNew: boolean;
}

/** The changes that make the host match the `files` input. */
interface FilesPlan {
    readonly filesToWrite: readonly FileToWrite[];
    /** Managed files whose content is already correct, each with the entry to record in the marker. */
    readonly filesToKeep: readonly (PathPermissions & { readonly markerEntry: string })[];
    /** Directories to create, parents first. */
    readonly directories: readonly string[];
    /** Files of others that are replaced, as they are now. */
    readonly filesToPreserve: readonly FileFacts[];
}

const hasFiles = ({ inputs }: InstallContext): boolean => Object.keys(inputs.files).length > 0;

/** Checks the `files` input before any change. Refuses to overwrite a file that pulumi-mke did not create. */
export const checkFiles = onlyIf(
    hasFiles,
    stage(
        CHECK_STAGE,
        ({ timeouts }) => timeouts.files,
        async (operation: InstallContext, deadline: Deadline) => {
            await planFiles(operation, CHECK_STAGE, deadline);
        },
    ),
);

/** Writes missing and changed files. Does not restart k0s, which reads most files only at startup. */
export const writeManagedFiles = onlyIf(
    hasFiles,
    loggedStage(
        COPY_STAGE,
        ({ timeouts }) => timeouts.files,
        async (operation: InstallContext, deadline: Deadline) => {
            const { target, heldLock } = operation;
            const { filesToWrite, filesToKeep, directories, filesToPreserve } = await planFiles(
                operation,
                COPY_STAGE,
                deadline,
            );
            await heldLock.assertHeld();
            await takeOverFiles(operation, filesToPreserve, deadline);
            for (const { path, isNew } of filesToWrite) if (!isNew) await keepPreviousBundle(operation, path, deadline);
            const markerEntries = {
                ...recordedFiles(operation),
                ...Object.fromEntries(filesToKeep.map((file) => [file.path, file.markerEntry])),
            };
            if (filesToWrite.length > 0) {
                // Record the files before writing them, so that a retry after an interruption recognises them as
                // managed. "0 0" stands in for the size and mtime, which are not known yet.
                const pendingEntries = Object.fromEntries(
                    filesToWrite.map(({ path, sha256 }) => [path, `${sha256} 0 0`]),
                );
                const createdPaths = { files: filesToWrite.map(({ path }) => path), directories };
                await recordManagedFiles(operation, { ...markerEntries, ...pendingEntries }, createdPaths, deadline);
                const newDirectories = directories.map((path) => ({ path, mode: DIRECTORY_MODE }));
                await target.assets.makeDirectories(newDirectories, deadline);
            }
            for (const file of filesToWrite)
                markerEntries[file.path] = `${file.sha256} ${await installFile(operation, file, deadline)}`;
            // `withExistingOwner` substitutes root for a user that `k0s install` has not created yet.
            await target.assets.setOwnerAndMode(
                filesToKeep.map((path) => withExistingOwner(operation, path)),
                deadline,
            );
            // Save the final entries. `{}` leaves the marker's list of created paths unchanged.
            if (!isDeepStrictEqual(markerEntries, recordedFiles(operation)))
                await recordManagedFiles(operation, markerEntries, {}, deadline);
            await forgetDeletions(operation, deadline);
            return filesToWrite.length === 0 ? nothingToDo("up to date") : formatCount(filesToWrite.length, "file");
        },
    ),
);

/** Keeps a copy of each file. A bundle also gets a marker entry, so that it is kept for a rollback like a managed one. */
async function takeOverFiles(
    operation: InstallContext,
    files: readonly FileFacts[],
    deadline: Deadline,
): Promise<void> {
    await keepCopies(
        operation,
        files.map(({ path }) => path),
        deadline,
    );
    for (const { path, sha256 = "", sizeAndMtime = "0 0" } of files) {
        if (!isImageBundle(path, operation.inputs)) continue;
        const entries = { ...recordedFiles(operation), [path]: `${sha256} ${sizeAndMtime}` };
        await recordManagedFiles(operation, entries, { files: [path] }, deadline);
    }
}

/** A deleted file that the program lists again is in place now, even if an administrator has put it there. */
async function forgetDeletions(operation: InstallContext, deadline: Deadline): Promise<void> {
    const { inputs, valueChanges } = operation;
    const { deletedFiles: all = [] } = currentMarker(operation);
    const deletedFiles = all.filter(
        (path) => !(path in inputs.files) || valueChanges?.keptFiles.includes(path) === true,
    );
    if (deletedFiles.length < all.length) await updateMarker(operation, { deletedFiles }, deadline);
}

/** Deletes the managed files that the program no longer lists. `previousFiles` is the previous `files` input. */
export const removeObsoleteFiles = action(
    (operation: InstallContext, previousFiles: NodeInputs["files"]) =>
        removeManagedFiles(operation, findObsoleteFiles(operation, previousFiles)),
    (operation, previousFiles) => removeManagedFiles.titles(operation, findObsoleteFiles(operation, previousFiles)),
);

/** Deletes some or all of the files that `findObsoleteFiles` has listed. */
export const removeManagedFiles = onlyIf(
    (_: InstallContext, obsoletePaths: readonly string[]) => obsoletePaths.length > 0,
    stage(
        "removing files",
        COMMAND_SECONDS,
        async (operation: InstallContext, obsoletePaths: readonly string[], deadline: Deadline) => {
            const pathsInUse = await bundlesInUse(operation, obsoletePaths, deadline);
            const pathsToRemove = obsoletePaths.filter((path) => !pathsInUse.includes(path));
            if (pathsToRemove.length === 0) return nothingToDo("old image bundles stay until the node is upgraded");
            // A running k0s would not watch this directory again, and so would ignore later drop-ins.
            const parents = pathsToRemove.flatMap(parentDirectories).filter((path) => path !== CONTAINERD_DROP_IN_DIR);
            const directories = (getCreatedItems(operation)?.directories ?? []).filter((path) =>
                parents.includes(path),
            );
            await operation.heldLock.assertHeld();
            const innerFirst = directories.toSorted((a, b) => b.length - a.length);
            const failedPaths = await operation.target.assets.remove(pathsToRemove, innerFirst, deadline);
            const remainingEntries = Object.entries(recordedFiles(operation)).filter(
                ([path]) => !pathsToRemove.includes(path),
            );
            const { deletedFiles = [] } = currentMarker(operation);
            const declaredPaths = pathsToRemove.filter((path) => !hasTemporaryName(path));
            operation.progress.marker.deletedFiles = [...new Set([...deletedFiles, ...declaredPaths])];
            await recordManagedFiles(
                operation,
                Object.fromEntries(remainingEntries),
                { deletedPaths: pathsToRemove },
                deadline,
            );
            return failedPaths.length === 0
                ? formatCount(pathsToRemove.length, "file")
                : withWarning(`could not remove ${formatList(failedPaths)}`);
        },
    ),
);

/** The files that pulumi-mke wrote and the program no longer lists. */
export function findObsoleteFiles(operation: InstallContext, previousFiles: NodeInputs["files"]): string[] {
    // A bundle that a restore has taken from the backup has no entry in the marker.
    const keptBundles = getCreatedItems(operation)?.files.filter(hasTemporaryName) ?? [];
    const knownPaths = new Set([
        ...Object.keys(previousFiles),
        ...Object.keys(recordedFiles(operation)),
        ...keptBundles,
    ]);
    return [...knownPaths].filter((path) => !(path in operation.inputs.files) && isManagedFile(operation, path));
}

/** The paths that a join or a bootstrap overwrites or deletes to apply the `files` input. */
export function listReplacedPaths(operation: InstallContext): string[] {
    return [...Object.keys(operation.inputs.files), ...findObsoleteFiles(operation, {})];
}

/** Returns the image bundles among `paths` if the node still awaits its upgrade, and otherwise an empty list. */
export async function bundlesInUse(
    operation: InstallContext,
    paths: readonly string[],
    deadline: Deadline,
): Promise<string[]> {
    const { inputs, hostFacts, kind, target } = operation;
    const bundles = paths.filter((path) => isImageBundle(path, inputs));
    // The path of the binary that the k0s service runs.
    const binary = hostFacts.units[kind]?.args[0];
    if (
        bundles.length === 0 ||
        binary === undefined ||
        (inputs.upgrade !== "in-place" && inputs.targetVersion === undefined)
    )
        return [];
    const targetVersion = inputs.k0s.version;
    // A missing version may hide a pending upgrade, so keep the bundles. For example, if a worker requests 1.36 while
    // the controllers still run 1.35, `withJoinVersion` temporarily removes `k0s.version` from the worker's inputs.
    if (targetVersion === undefined) return bundles;
    // Query the binary, because `hostFacts` may have been read before the upgrade.
    const installedVersion = (await target.k0sVersion(binary, deadline)) ?? targetVersion;
    return isOlder(installedVersion, targetVersion) ? bundles : [];
}

/** Preserves an image bundle that is still in use and about to be overwritten, by renaming it. */
async function keepPreviousBundle(operation: InstallContext, path: string, deadline: Deadline): Promise<void> {
    const preservedPath = previousBundlePath(path);
    if (isNextBundle(path) || operation.hostFacts.files?.[preservedPath] !== undefined) return;
    if ((await bundlesInUse(operation, [path], deadline)).length > 0)
        await moveManagedFile(operation, path, preservedPath, deadline);
}

/**
 * Moves a file that has an entry in the marker. Both paths stay recorded, so that `removeObsoleteFiles` finds the file
 * after an interruption at any step.
 */
export async function moveManagedFile(
    operation: InstallContext,
    from: string,
    to: string,
    deadline: Deadline,
): Promise<void> {
    const { target } = operation;
    const markerEntries = recordedFiles(operation);
    const entry = markerEntries[from];
    if (entry === undefined) return;
    const directory = posix.dirname(to);
    const directories = parentDirectories(from).includes(directory) ? [] : [directory];
    await recordManagedFiles(operation, { ...markerEntries, [to]: entry }, { files: [to], directories }, deadline);
    await target.assets.makeDirectories(
        directories.map((path) => ({ path, mode: DIRECTORY_MODE })),
        deadline,
    );
    await target.moveFile(from, to, deadline);
}

/** Compares the `files` input with the host. Reuses the checksums in `hostFacts`, because a file may be several GB. */
async function planFiles(operation: InstallContext, stageName: string, deadline: Deadline): Promise<FilesPlan> {
    const { inputs, hostFacts, target, valueChanges } = operation;
    const desiredFiles = await Promise.all(
        Object.entries(inputs.files)
            .filter(([path]) => valueChanges?.keptFiles.includes(path) !== true)
            .map(([path, file]) => toDesiredFile(path, file)),
    );
    const markerEntries = recordedFiles(operation);
    // A manifest's entry may have been recorded after the probe, and then still lacks the size and mtime.
    const isUpToDate = ({ path, sha256 }: DesiredFile): boolean =>
        markerEntries[path]?.endsWith(" 0 0") === false && hostFacts.files?.[path]?.sum === sha256;
    const filesToInspect = desiredFiles.filter((file) => !isUpToDate(file));
    // A bundle that is known to have other content is not hashed again.
    const paths = [...new Set(filesToInspect.flatMap(({ path }) => [...parentDirectories(path), path]))].filter(
        (path) => !(isImageBundle(path, inputs) && isUnchangedSinceWritten(operation, path)),
    );
    const factsByPath = new Map((await target.assets.statFiles(paths, deadline)).map((facts) => [facts.path, facts]));
    const hasDesiredContent = ({ path, sha256 }: DesiredFile): boolean => factsByPath.get(path)?.sha256 === sha256;
    const differingFiles = filesToInspect.filter((file) => !hasDesiredContent(file));
    const permissions = await findWritePermissions(
        operation,
        differingFiles.map(({ path }) => factsByPath.get(path)),
        deadline,
    );
    const pathsWith = (permission: WritePermission): string[] =>
        differingFiles.filter((_, index) => permissions[index] === permission).map(({ path }) => path);
    refuseUnmanagedFiles(operation, stageName, pathsWith("none"));
    const filesToWrite = differingFiles.map((file) => ({
        ...file,
        isNew: factsByPath.get(file.path)?.kind === "absent",
    }));
    const filesToKeep = [
        ...desiredFiles.filter(isUpToDate).map((file) => ({ ...file, markerEntry: markerEntries[file.path] ?? "" })),
        ...filesToInspect
            .filter((file) => hasDesiredContent(file) && isManagedFile(operation, file.path))
            .map((file) => ({
                ...file,
                markerEntry: `${file.sha256} ${factsByPath.get(file.path)?.sizeAndMtime ?? "0 0"}`,
            })),
    ];
    await refuseUnknownOwners(operation, [...filesToWrite, ...filesToKeep], stageName, deadline);
    const directories = paths.filter((path) => factsByPath.get(path)?.kind === "absent" && !(path in inputs.files));
    const filesToPreserve = pathsWith("copy-first").flatMap((path) => factsByPath.get(path) ?? []);
    return { filesToWrite, filesToKeep, directories, filesToPreserve };
}

/** True if pulumi-mke wrote the file, and the probe found the content that the marker records. */
export function isUnchangedSinceWritten(operation: InstallContext, path: string): boolean {
    const checksum = operation.hostFacts.files?.[path]?.sum;
    return isManagedFile(operation, path) && isRecordedAs(recordedFiles(operation), path, checksum);
}

async function toDesiredFile(path: string, file: HostFile): Promise<DesiredFile> {
    return { ...toPathPermissions(path, file), file, sha256: await sha256OfInput(path, file) };
}

export async function sha256OfInput(path: string, file: HostFile): Promise<string> {
    const { source = "" } = file;
    try {
        return desiredSha256(file) ?? (await sha256OfFile(source));
    } catch (cause) {
        throw new LocalFileError({ stage: "reading `files`", what: `${source}, for ${path}, cannot be read`, cause });
    }
}

function refuseUnmanagedFiles(operation: InstallContext, stageName: string, paths: readonly string[]): void {
    if (paths.length === 0) return;
    const manifests = paths.filter((path) => manifestNameOf(path, operation.inputs.dataDir) !== undefined);
    const hasKeys = paths.includes(encryptionFileOf(operation.cluster.config)) && operation.kind === "controller";
    throw hostRefusal(operation, {
        stage: stageName,
        what: "`files` would overwrite files that pulumi-mke did not create",
        evidence: formatList(paths),
        // Another resource may prepare a new host, and another controller may replace this copy of a manifest.
        isFinal: operation.previousFiles !== undefined && manifests.length < paths.length,
        advice: [
            "Declare each file with the content that it has on the host, and run `pulumi up`. A later edit then replaces it and keeps a copy.",
            // k0s would delete the objects of a removed manifest, and a key file may be the only copy.
            manifests.length > 0 || (hasKeys && operation.hostFacts.data.etcdDatabase)
                ? undefined
                : "Or remove each file from the host, or use another path in `files`.",
        ],
    });
}

/**
 * Writes the file, and returns its size and modification time. The host may have a copy of an image bundle: one that
 * was uploaded ahead of the join ("prefetched") or the upgrade, or kept for a rollback. If that copy has the right
 * checksum, it is moved into place instead.
 */
async function installFile(operation: InstallContext, desiredFile: FileToWrite, deadline: Deadline): Promise<string> {
    const { inputs, target } = operation;
    if (!isImageBundle(desiredFile.path, inputs)) return upload(operation, desiredFile, deadline);
    const stagingDirectory = partialUploadDirectory(inputs);
    const prefetchedPath = prefetchedBundlePath(desiredFile.path, inputs);
    const copy = await findCopyOfBundle(operation, desiredFile, deadline);
    if (copy === undefined) await target.assets.makeDirectories([{ path: stagingDirectory, mode: 0o700 }], deadline);
    else {
        const { mode, user, group } = withExistingOwner(operation, desiredFile);
        await target.assets.setOwnerAndMode([{ path: copy.path, mode, user, group }], deadline);
        await target.moveFile(copy.path, desiredFile.path, deadline);
    }
    const sizeAndMtime = copy?.sizeAndMtime ?? (await upload(operation, desiredFile, deadline));
    await target.assets.remove([prefetchedPath], [stagingDirectory], deadline);
    return sizeAndMtime;
}

async function findCopyOfBundle(
    operation: InstallContext,
    { path, sha256 }: DesiredFile,
    deadline: Deadline,
): Promise<Pick<FileFacts, "path" | "sizeAndMtime"> | undefined> {
    const nextPath = nextBundlePath(path);
    // The node is drained by now, so do not hash a bundle again that the probe has found unchanged.
    if (isRecordedAs(recordedFiles(operation), nextPath, sha256) && isUnchangedSinceWritten(operation, nextPath))
        return { path: nextPath, sizeAndMtime: recordedFiles(operation)[nextPath]?.slice(sha256.length + 1) };
    const previousPath = previousBundlePath(path);
    const keptPaths = [nextPath, previousPath, retiredBundlePath(path), retiredBundlePath(previousPath)];
    const copies = await operation.target.assets.statFiles(
        [
            prefetchedBundlePath(path, operation.inputs),
            ...keptPaths.filter((kept) => isRecordedAs(recordedFiles(operation), kept, sha256)),
        ],
        deadline,
    );
    return copies.findLast((copy) => copy.sha256 === sha256);
}

function upload(
    operation: InstallContext,
    { file, sha256, isNew, ...permissions }: FileToWrite,
    deadline: Deadline,
): Promise<string> {
    const reportingDeadline = deadline.withListener((status) =>
        deadline.reportStatus(`${permissions.path}: ${status}`),
    );
    const destination = { ...withExistingOwner(operation, permissions), isNew };
    const send = ({ size, content }: { readonly size: number; readonly content: Readable }): Promise<string> =>
        operation.target.putFile(destination, content, { size, sha256 }, reportingDeadline);
    const bytes = Buffer.from(file.content ?? "");
    return retryingTransfer(deadline, () =>
        file.source === undefined
            ? send({ size: bytes.length, content: Readable.from([bytes]) })
            : withSharedFile(file.source, COPY_STAGE, send),
    );
}
