import type { FileOnHost, HostFacts, HostMarker } from "../../model/host";
import { desiredSha256 } from "../../model/options/files";
import type { HostFile, NodeInputs } from "../../model/inputs";

/**
 * The managed files whose content, mode, owner or existence differs from the inputs, after a manual edit or an
 * interrupted update. A file is managed if the host's marker file records that pulumi-mke wrote it. Adoption writes no
 * files, so an adopted node has no file drift until the `files` input changes.
 */
export function findDriftedFiles(
    marker: HostMarker | undefined,
    actualFiles: HostFacts["files"] = {},
    desiredFiles: NodeInputs["files"],
): string[] {
    return listWrittenPaths(marker).filter((path) => {
        const desiredFile = desiredFiles[path];
        const actualFile = actualFiles[path];
        if (desiredFile === undefined) return actualFile !== undefined;
        // Undefined if the file's local `source` has not been hashed yet.
        const desiredChecksum = desiredSha256(desiredFile);
        if (desiredChecksum !== undefined && actualFile?.sum !== desiredChecksum) return true;
        return actualFile !== undefined && !hasModeAndOwner(actualFile, desiredFile);
    });
}

/** The paths that pulumi-mke has written for the `files` input, including those that it has deleted since. */
export function listWrittenPaths({ files = {}, deletedFiles = [] }: Partial<HostMarker> = {}): string[] {
    return [...new Set([...Object.keys(files), ...deletedFiles])];
}

/** The paths that an update may write or remove. `actualFiles` has only the files that pulumi-mke wrote. */
export function pathsWithChangedContent(
    actualFiles: HostFacts["files"] = {},
    desiredFiles: NodeInputs["files"],
): string[] {
    return Object.keys({ ...actualFiles, ...desiredFiles }).filter((path) => {
        const actualFile = actualFiles[path];
        const desiredFile = desiredFiles[path];
        return actualFile === undefined || desiredFile === undefined || actualFile.sum !== desiredSha256(desiredFile);
    });
}

/** The host reports the owner and the group both by name and by numeric ID. The inputs may use either. */
function hasModeAndOwner(actualFile: FileOnHost, { mode, owner, group }: HostFile): boolean {
    return (
        actualFile.mode === parseInt(mode, 8) && actualFile.owner.includes(owner) && actualFile.group.includes(group)
    );
}
