/**
 * Applies the `environment` input, the environment variables of the k0s service. Two files on the host are involved:
 * the environment file holds the variables, and the "loader" makes the service read that file. The loader is a systemd
 * drop-in or an OpenRC settings file.
 */
import { posix } from "node:path";
import { ENVIRONMENT_PATH, renderEnvLoader, envLoaderPath } from "../../adapters/k0s/environment";
import type { Deadline } from "../../basics/deadline";
import { RefusedError } from "../../basics/errors";
import { formatList } from "../../basics/text";
import { renderEnvironmentFile } from "../../model/options/environment";
import type { NodeInputs } from "../../model/inputs";
import type { InstallContext, HostContext } from "../operation";
import { recordCreatedItems } from "../record-operation";
import { nothingToDo, onlyIf, stage } from "../stage";
import { COMMAND_SECONDS } from "../timing";
import { type FileContent, writeOrDeleteFile } from "./file-content";

const STAGE = "writing the environment";

export interface EnvironmentPlan {
    /** The files to write or delete. */
    readonly changedFiles: readonly FileContent[];
    /** The current content of the same files, for a rollback. */
    readonly rollbackFiles: readonly FileContent[];
}

/** Plans the file changes that give the service exactly these managed variables. Changes nothing. */
export async function planEnvironment(
    { target, kind, hostFacts: { init } }: Pick<HostContext, "target" | "kind" | "hostFacts">,
    variables: NodeInputs["environment"],
    deadline: Deadline,
): Promise<EnvironmentPlan> {
    if (init === "other") {
        throw new RefusedError({
            stage: STAGE,
            host: target.address,
            what: "neither systemd nor OpenRC runs on the host, and `environment` requires one of them",
            advice: "Remove `environment` from the program, and set the variables where the service is started.",
        });
    }
    const desiredEnvironment = renderEnvironmentFile(variables);
    const loaderPath = envLoaderPath(init, kind);
    const currentEnvironment = (await target.readFile(ENVIRONMENT_PATH, deadline))?.toString("utf8");
    const currentLoader = (await target.readFile(loaderPath, deadline))?.toString("utf8");
    const hasVariables = desiredEnvironment !== undefined;
    const changes = [
        { path: ENVIRONMENT_PATH, current: currentEnvironment, desired: desiredEnvironment },
        { path: loaderPath, current: currentLoader, desired: renderEnvLoader(init, currentLoader, hasVariables) },
    ].filter(({ current, desired }) => current !== desired);
    return {
        changedFiles: changes.map(({ path, desired }) => ({ path, content: desired })),
        rollbackFiles: changes.map(({ path, current }) => ({ path, content: current })),
    };
}

/**
 * Writes the k0s service's environment. New files are first listed in the host's marker, so that a
 * removal deletes them even after an interruption.
 */
export const writeEnvironment = stage(STAGE, COMMAND_SECONDS, async (operation: InstallContext, deadline: Deadline) => {
    const { inputs, heldLock } = operation;
    const { changedFiles, rollbackFiles } = await planEnvironment(operation, inputs.environment, deadline);
    if (changedFiles.length === 0) return nothingToDo("up to date");
    await heldLock.assertHeld();
    const files = changedFiles
        .filter(({ path, content }) => content !== undefined && isManagedFile(path, rollbackFiles))
        .map(({ path }) => path);
    const directories = files.map((path) => posix.dirname(path)).filter(isDropInDirectory);
    await recordCreatedItems(operation, { files, directories }, deadline);
    for (const file of changedFiles) await writeOrDeleteFile(operation, file, deadline);
    return formatList(Object.keys(inputs.environment).sort()) || "no variables";
});

/** Writes the environment during a join, before k0s first starts. Replaces that of an earlier attempt. */
export const writeInitialEnvironment = onlyIf(
    ({ inputs, hostFacts }: InstallContext) =>
        Object.keys(inputs.environment).length > 0 || hostFacts.environment !== undefined,
    writeEnvironment,
);

/** Removes the environment when the node is removed. In a shared file, only pulumi-mke's line is removed. */
export async function removeEnvironment(machine: HostContext, deadline: Deadline): Promise<void> {
    const { changedFiles } = await planEnvironment(machine, {}, deadline);
    for (const file of changedFiles) await writeOrDeleteFile(machine, file, deadline);
}

/** True for pulumi-mke's own environment file, and for any file that did not exist before. */
function isManagedFile(path: string, previousFiles: readonly FileContent[]): boolean {
    return path === ENVIRONMENT_PATH || previousFiles.some((file) => file.path === path && file.content === undefined);
}

export function isDropInDirectory(directory: string): boolean {
    return directory.endsWith(".service.d");
}
