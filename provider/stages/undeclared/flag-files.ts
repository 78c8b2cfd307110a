import { posix } from "node:path";
import type { Host } from "../../adapters/host";
import { isCreatedByK0s } from "../../adapters/k0s/file-references";
import type { Deadline } from "../../basics/deadline";
import { listNamedPaths, shouldDeclare } from "../../decide/undeclared/flag-files";
import type { NodeInputs } from "../../model/inputs";
import type { LocalSetting } from "../../model/machine/local-settings";

/** Adds the files of the host that a flag names. Their content is never read. */
export async function withFlagFiles(
    setting: LocalSetting,
    { assets }: Host,
    inputs: NodeInputs,
    deadline: Deadline,
): Promise<LocalSetting> {
    const paths: string[] = [];
    for (const { path, mayBeDirectory } of listNamedPaths(setting)) {
        const listed = mayBeDirectory ? await assets.listFiles(path, deadline) : [];
        paths.push(path, ...listed.filter((file) => posix.relative(path, posix.dirname(file)) === ""));
    }
    const wanted = paths.filter((path) => shouldDeclare(path, inputs) && !isCreatedByK0s(path, inputs.dataDir));
    const namedFiles = (await assets.statFiles(wanted, deadline))
        .filter(({ kind }) => kind === "file")
        .map(({ path, mode, user, group }) => ({ path, mode, user, group }));
    return namedFiles.length === 0 ? setting : { ...setting, namedFiles };
}
