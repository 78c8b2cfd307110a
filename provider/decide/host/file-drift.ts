import type { FileOnHost, HostFacts, HostMarker } from "../../model/host";
import { desiredSha256 } from "../../model/files";
import type { HostFile, NodeInputs } from "../../model/inputs";

/**
 * The managed files whose content, mode, owner or existence differs from the inputs, after a manual edit or an
 * interrupted update. A file is managed if the host's marker file records that pulumi-mke wrote it. Adoption writes no
 * files, so an adopted node has no file drift until the `files` input changes.
 */
export function differingFiles(
    marker: HostMarker | undefined,
    found: HostFacts["files"] = {},
    wanted: NodeInputs["files"],
): string[] {
    return Object.keys(marker?.files ?? {}).filter((path) => {
        const file = wanted[path];
        if (file === undefined) return found[path] !== undefined;
        const sum = desiredSha256(file);
        const onHost = found[path];
        return (sum !== undefined && onHost?.sum !== sum) || (onHost !== undefined && !hasModeAndOwner(onHost, file));
    });
}

/** The paths that an update may write or remove. `found` has only the files that pulumi-mke wrote. */
export function changedContents(found: HostFacts["files"] = {}, wanted: NodeInputs["files"]): string[] {
    return Object.keys({ ...found, ...wanted }).filter((path) => {
        const [onHost, file] = [found[path], wanted[path]];
        return onHost === undefined || file === undefined || onHost.sum !== desiredSha256(file);
    });
}

function hasModeAndOwner(onHost: FileOnHost, { mode, owner, group }: HostFile): boolean {
    return onHost.mode === parseInt(mode, 8) && onHost.owner.includes(owner) && onHost.group.includes(group);
}
