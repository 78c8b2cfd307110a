import { Readable } from "node:stream";
import { isDeepStrictEqual } from "node:util";
import type { FileFacts, OwnedPath } from "../../adapters/host/material";
import { sha256OfFile } from "../../adapters/local/file-sum";
import { readShared } from "../../adapters/local/shared-file";
import type { Deadline } from "../../basics/deadline";
import { LocalFileError, RefusedError, unchanged } from "../../basics/errors";
import { counted } from "../../basics/text";
import { desiredSha256 } from "../../model/files";
import { isBundle, partialDirectory, prefetchedBundle, previousBundle } from "../../model/image-bundles";
import type { HostFile, NodeInputs } from "../../model/inputs";
import { isOlder } from "../../model/k0s-version";
import type { Installation } from "../operation";
import { recordedFiles, recordManagedFiles, createdOn } from "../record-operation";
import { milestone, nothingToDo, onlyIf, stage, withWarning } from "../stage";
import { COMMAND_SECONDS } from "../timing";
import { directoriesAbove, isOurs } from "./copy-files";
import { withExistingOwner, ownedPath, refuseUnknownOwners } from "./owners";

const CHECKING = "checking files";
const COPYING = "copying files";
const DIRECTORY_MODE = 0o755;

interface WantedFile extends OwnedPath {
    readonly file: HostFile;
    readonly sum: string;
}

/** The changes that make the host match the `files` input. */
interface FilesPlan {
    readonly write: readonly (WantedFile & { readonly isNew: boolean })[];
    /**
     * Managed files whose content is already correct. `noted`: the file's checksum, size and modification time, as
     * recorded in the marker (pulumi-mke's state file on the host).
     */
    readonly keep: readonly (OwnedPath & { readonly noted: string })[];
    /** Directories to create, parents first. */
    readonly directories: readonly string[];
}

const hasFiles = ({ inputs }: Installation): boolean => Object.keys(inputs.files).length > 0;

/** Checks the `files` input before any change. Refuses to overwrite a file that pulumi-mke did not create. */
export const checkFiles = onlyIf(
    hasFiles,
    stage(
        CHECKING,
        ({ timeouts }) => timeouts.files,
        async (operation: Installation, deadline: Deadline) => {
            await planFiles(operation, CHECKING, deadline);
        },
    ),
);

/** Writes missing and changed files. Does not restart k0s, which reads most files only at startup. */
export const putFiles = onlyIf(
    hasFiles,
    milestone(
        COPYING,
        ({ timeouts }) => timeouts.files,
        async (operation: Installation, deadline: Deadline) => {
            const { target, held } = operation;
            const { write, keep, directories } = await planFiles(operation, COPYING, deadline);
            await held.assertHeld();
            for (const { path, isNew } of write) if (!isNew) await keepPreviousBundle(operation, path, deadline);
            const noted = {
                ...recordedFiles(operation),
                ...Object.fromEntries(keep.map((one) => [one.path, one.noted])),
            };
            if (write.length > 0) {
                // Record the files first, so that a rerun knows they are managed. Size and time are 0 until written.
                const begun = Object.fromEntries(write.map(({ path, sum }) => [path, `${sum} 0 0`]));
                const put = { files: write.map(({ path }) => path), directories };
                await recordManagedFiles(operation, { ...noted, ...begun }, put, deadline);
                const made = directories.map((path) => ({ path, mode: DIRECTORY_MODE }));
                await target.material.makeDirectories(made, deadline);
            }
            for (const file of write) noted[file.path] = `${file.sum} ${await put(operation, file, deadline)}`;
            await target.material.own(
                keep.map((path) => withExistingOwner(operation, path)),
                deadline,
            );
            if (!isDeepStrictEqual(noted, recordedFiles(operation)))
                await recordManagedFiles(operation, noted, {}, deadline);
            return write.length === 0 ? nothingToDo("up to date") : counted(write.length, "file");
        },
    ),
);

/**
 * Deletes the files that the program no longer lists, if pulumi-mke created them. `before`: the previous `files` input.
 */
export const dropFiles = onlyIf(
    (operation: Installation, before: NodeInputs["files"]) => obsoleteFiles(operation, before).length > 0,
    stage(
        "removing files",
        COMMAND_SECONDS,
        async (operation: Installation, before: NodeInputs["files"], deadline: Deadline) => {
            const unwanted = obsoleteFiles(operation, before);
            const needed = await bundlesInUse(operation, unwanted, deadline);
            const gone = unwanted.filter((path) => !needed.includes(path));
            if (gone.length === 0) return nothingToDo("old image bundles stay until the node is upgraded");
            const above = gone.flatMap(directoriesAbove);
            const directories = (createdOn(operation)?.directories ?? []).filter((path) => above.includes(path));
            await operation.held.assertHeld();
            const innerFirst = [...directories].sort((a, b) => b.length - a.length);
            const left = await operation.target.material.remove(gone, innerFirst, deadline);
            const stay = Object.entries(recordedFiles(operation)).filter(([path]) => !gone.includes(path));
            await recordManagedFiles(operation, Object.fromEntries(stay), { gone }, deadline);
            return left.length === 0
                ? counted(gone.length, "file")
                : withWarning(`could not remove ${left.join(", ")}`);
        },
    ),
);

/** The files that pulumi-mke wrote and the program no longer lists. */
export function obsoleteFiles(operation: Installation, before: NodeInputs["files"]): string[] {
    const named = new Set([...Object.keys(before), ...Object.keys(recordedFiles(operation))]);
    return [...named].filter((path) => !(path in operation.inputs.files) && isOurs(operation, path));
}

/**
 * Returns the image bundles among `paths` if the node still awaits its upgrade. They must stay until then, because an
 * image whose bundle is deleted may be garbage collected.
 */
async function bundlesInUse(operation: Installation, paths: readonly string[], deadline: Deadline): Promise<string[]> {
    const { inputs, hostFacts, kind, target } = operation;
    const bundles = paths.filter((path) => isBundle(path, inputs));
    const binary = hostFacts.units[kind]?.args[0];
    if (bundles.length === 0 || binary === undefined || inputs.upgrade !== "in-place") return [];
    const to = inputs.k0s.version;
    // The upgrade may still be pending: `withJoinVersion` unsets a worker's `k0s.version` while the controllers are a
    // minor version older.
    if (to === undefined) return bundles;
    // Query the binary, because `hostFacts` may have been read before the upgrade.
    return isOlder((await target.k0sVersion(binary, deadline)) ?? to, to) ? bundles : [];
}

/**
 * Preserves an image bundle that is still in use and about to be overwritten, by renaming it. The new name is recorded
 * as a managed file, so that `dropFiles` removes it later.
 */
async function keepPreviousBundle(operation: Installation, path: string, deadline: Deadline): Promise<void> {
    const previous = previousBundle(path);
    if (operation.hostFacts.files?.[previous] !== undefined) return;
    if ((await bundlesInUse(operation, [path], deadline)).length === 0) return;
    const noted = recordedFiles(operation);
    const entry = noted[path];
    if (entry === undefined) return;
    await recordManagedFiles(operation, { ...noted, [previous]: entry }, { files: [previous] }, deadline);
    await operation.target.moveFile(path, previous, deadline);
}

/** Reuses the host probe's checksums of managed files, because a file may be several GB. */
async function planFiles(operation: Installation, stageName: string, deadline: Deadline): Promise<FilesPlan> {
    const { inputs, hostFacts, target } = operation;
    const wanted = await Promise.all(Object.entries(inputs.files).map(([path, file]) => wantedFile(path, file)));
    const noted = recordedFiles(operation);
    const isKnown = ({ path, sum }: WantedFile): boolean => path in noted && hostFacts.files?.[path]?.sum === sum;
    const others = wanted.filter((file) => !isKnown(file));
    const paths = [...new Set(others.flatMap(({ path }) => [...directoriesAbove(path), path]))];
    const seen = new Map((await target.material.describe(paths, deadline)).map((facts) => [facts.path, facts]));
    const hasWantedContent = ({ path, sum }: WantedFile): boolean => seen.get(path)?.sha256 === sum;
    refuseUnmanagedFiles(
        operation,
        stageName,
        others.filter((file) => !hasWantedContent(file) && !mayWrite(operation, seen.get(file.path))),
    );
    const write = others
        .filter((file) => !hasWantedContent(file))
        .map((file) => ({ ...file, isNew: seen.get(file.path)?.kind === "absent" }));
    const keep = [
        ...wanted.filter(isKnown).map((file) => ({ ...file, noted: noted[file.path] ?? "" })),
        ...others
            .filter((file) => hasWantedContent(file) && isOurs(operation, file.path))
            .map((file) => ({ ...file, noted: `${file.sum} ${seen.get(file.path)?.written ?? "0 0"}` })),
    ];
    await refuseUnknownOwners(operation, [...write, ...keep], stageName, deadline);
    const directories = paths.filter((path) => seen.get(path)?.kind === "absent" && !(path in inputs.files));
    return { write, keep, directories };
}

async function wantedFile(path: string, file: HostFile): Promise<WantedFile> {
    return { ...ownedPath(path, file), file, sum: desiredSha256(file) ?? (await sha256OfSource(path, file)) };
}

async function sha256OfSource(path: string, { source = "" }: HostFile): Promise<string> {
    try {
        return await sha256OfFile(source);
    } catch (cause) {
        throw new LocalFileError({ stage: "reading `files`", what: `${source}, for ${path}, cannot be read`, cause });
    }
}

function mayWrite(operation: Installation, existing: FileFacts | undefined): boolean {
    return (
        existing === undefined ||
        existing.kind === "absent" ||
        (existing.kind === "file" && isOurs(operation, existing.path))
    );
}

function refuseUnmanagedFiles(
    { target, wasAlreadyChanged }: Installation,
    stageName: string,
    files: readonly OwnedPath[],
): void {
    if (files.length === 0) return;
    throw new RefusedError({
        stage: stageName,
        host: target.address,
        what: `\`files\` would overwrite files that pulumi-mke did not create: ${files.map(({ path }) => path).join(", ")}`,
        advice: [
            "Remove each file from the host, make its content identical (it is then left untouched), or use another path in `files`.",
            unchanged(wasAlreadyChanged),
        ],
    });
}

type FileToWrite = FilesPlan["write"][number];

/**
 * Writes the file, using an image bundle's prefetched copy if that is intact. Returns the file's size and modification
 * time.
 */
async function put(operation: Installation, wanted: FileToWrite, deadline: Deadline): Promise<string> {
    const { inputs, target } = operation;
    if (!isBundle(wanted.path, inputs)) return upload(operation, wanted, deadline);
    const [partial, prefetched] = [partialDirectory(inputs), prefetchedBundle(wanted.path, inputs)];
    await target.material.makeDirectories([{ path: partial, mode: 0o700 }], deadline);
    const [found] = await target.material.describe([prefetched], deadline);
    let written = found?.sha256 === wanted.sum ? found.written : undefined;
    if (written === undefined) written = await upload(operation, wanted, deadline);
    else {
        const { mode, user, group } = withExistingOwner(operation, wanted);
        await target.material.own([{ path: prefetched, mode, user, group }], deadline);
        await target.moveFile(prefetched, wanted.path, deadline);
    }
    await target.material.remove([prefetched], [partial], deadline);
    return written;
}

function upload(
    operation: Installation,
    { file, sum: sha256, isNew, ...path }: FileToWrite,
    deadline: Deadline,
): Promise<string> {
    const reportingDeadline = deadline.withListener((seen) => deadline.reportStatus(`${path.path}: ${seen}`));
    const destination = { ...withExistingOwner(operation, path), isNew };
    const send = ({ size, content }: { readonly size: number; readonly content: Readable }): Promise<string> =>
        operation.target.putFile(destination, content, { size, sha256 }, reportingDeadline);
    const bytes = Buffer.from(file.content ?? "");
    return file.source === undefined
        ? send({ size: bytes.length, content: Readable.from([bytes]) })
        : readShared(file.source, COPYING, send);
}
