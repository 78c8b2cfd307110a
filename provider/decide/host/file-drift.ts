import type { FileOnHost, HostFacts, HostMarker } from "../../model/host";
import { desiredSha256 } from "../../model/files";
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
    return Object.keys(marker?.files ?? {}).filter((path) => {
        const file = desiredFiles[path];
        if (file === undefined) return actualFiles[path] !== undefined;
        const desiredChecksum = desiredSha256(file);
        const actualFile = actualFiles[path];
        return (
            (desiredChecksum !== undefined && actualFile?.sum !== desiredChecksum) ||
            (actualFile !== undefined && !hasModeAndOwner(actualFile, file))
        );
    });
}

/** The paths that an update may write or remove. `actualFiles` has only the files that pulumi-mke wrote. */
export function pathsWithChangedContent(
    actualFiles: HostFacts["files"] = {},
    desiredFiles: NodeInputs["files"],
): string[] {
    return Object.keys({ ...actualFiles, ...desiredFiles }).filter((path) => {
        const [actualFile, file] = [actualFiles[path], desiredFiles[path]];
        return actualFile === undefined || file === undefined || actualFile.sum !== desiredSha256(file);
    });
}

function hasModeAndOwner(actualFile: FileOnHost, { mode, owner, group }: HostFile): boolean {
    return (
        actualFile.mode === parseInt(mode, 8) && actualFile.owner.includes(owner) && actualFile.group.includes(group)
    );
}
