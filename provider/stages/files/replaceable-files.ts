/** Which existing files the `files` input may overwrite, although pulumi-mke did not write them for it (safety.md 15). */
import type { FileFacts } from "../../adapters/host/host-assets";
import type { Deadline } from "../../basics/deadline";
import { formatList } from "../../basics/text";
import type { Checksums } from "../../decide/manifests/stack-facts";
import { manifestNameOf } from "../../model/machine/manifest-files";
import { desiredSha256 } from "../../model/options/files";
import { readCopyRecord } from "../manifests/read-manifests";
import type { HostContext, InstallContext } from "../operation";
import { isManagedFile } from "./copy-files";

/** "copy-first": the file is unchanged since it was inherited, or has the content that the program declared before. */
export type WritePermission = "write" | "copy-first" | "none";

/** Returns the permission for each of `files`, in their order. */
export async function findWritePermissions(
    operation: InstallContext,
    files: readonly (FileFacts | undefined)[],
    deadline: Deadline,
): Promise<WritePermission[]> {
    const hasManifest = files.some(
        (file) => file?.kind === "file" && manifestNameOf(file.path, operation.inputs.dataDir) !== undefined,
    );
    const copyRecord = hasManifest ? await readCopyRecord(operation, deadline) : {};
    return files.map((file) => permissionFor(operation, file, copyRecord));
}

function permissionFor(
    operation: InstallContext,
    existing: FileFacts | undefined,
    copyRecord: Checksums,
): WritePermission {
    if (existing === undefined || existing.kind === "absent") return "write";
    if (existing.kind !== "file") return "none";
    const { inputs, previousFiles } = operation;
    const { path, sha256 } = existing;
    const name = manifestNameOf(path, inputs.dataDir);
    const inheritedSum = name === undefined ? undefined : copyRecord[name];
    if (inheritedSum === undefined && isManagedFile(operation, path)) return "write";
    const knownSums = [inheritedSum, desiredSha256(previousFiles?.[path])];
    return knownSums.includes(sha256) ? "copy-first" : "none";
}

export async function keepCopies(
    { target, log }: HostContext,
    paths: readonly string[],
    deadline: Deadline,
): Promise<void> {
    if (paths.length === 0) return;
    const directory = await target.assets.keepCopies(paths, deadline);
    log.line(`preserved in ${directory} on ${target.address} (root only): ${formatList(paths)}`, "quiet");
}
