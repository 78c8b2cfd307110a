import type { FileOnHost, HostFacts, HostMarker } from "../../model/host";
import { wantedSum } from "../../model/files";
import type { HostFile, NodeInputs } from "../../model/inputs";

/**
 * The managed files whose content, mode, owner or existence differs from the inputs, after a manual edit or an interrupted update. As
 * with flags, an adopted node has no managed files until the input changes.
 */
export function differingFiles(
    marker: HostMarker | undefined,
    found: HostFacts["files"] = {},
    wanted: NodeInputs["files"],
): string[] {
    return Object.keys(marker?.files ?? {}).filter((path) => {
        const file = wanted[path];
        if (file === undefined) return found[path] !== undefined;
        const sum = wantedSum(file);
        const there = found[path];
        return (sum !== undefined && there?.sum !== sum) || (there !== undefined && !isOwned(there, file));
    });
}

/** The paths that an update may write or remove. `found` has only the files that pulumi-mke wrote. */
export function changedContents(found: HostFacts["files"] = {}, wanted: NodeInputs["files"]): string[] {
    return Object.keys({ ...found, ...wanted }).filter((path) => {
        const [there, file] = [found[path], wanted[path]];
        return there === undefined || file === undefined || there.sum !== wantedSum(file);
    });
}

function isOwned(there: FileOnHost, { mode, owner, group }: HostFile): boolean {
    return there.mode === parseInt(mode, 8) && there.owner.includes(owner) && there.group.includes(group);
}
