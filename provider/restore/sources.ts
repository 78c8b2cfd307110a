/** Checks the local files that a restore will upload. */
import { fileContains, requireReadable } from "../adapters/local/check-file";
import type { RestorePlan } from "../decide/backups/plan-restore";
import { type Refusal, refuse } from "../decide/plans/refusal";
import { reasonOf } from "../basics/errors";

/**
 * `isBinaryFromCli` is true if the binary was given with --k0s-binary. The binary is then checked even if the host
 * already has the backup's k0s version.
 */
export async function refuseInvalidLocalSources(
    plan: RestorePlan,
    isBinaryFromCli: boolean,
): Promise<Refusal | undefined> {
    const { target, version, progress } = plan;
    // An earlier run has already restored and started the controller, so it needs no uploads.
    if (progress === "serving") return undefined;
    const { k0s, files } = target.inputs;
    const shouldCheckBinary = isBinaryFromCli || target.host.binary?.version !== version;
    const binary = shouldCheckBinary ? k0s.localPath : undefined;
    const binarySettingName = isBinaryFromCli ? "--k0s-binary" : "`k0s.localPath`";
    const sources = [binary, ...Object.values(files).map(({ source }) => source)].filter((path) => path !== undefined);
    for (const path of sources) {
        const readError = await requireReadable(path).then(() => undefined, reasonOf);
        const settingName = path === binary ? binarySettingName : "`files`";
        if (readError !== undefined)
            return { ...refuse(`${path} cannot be read: ${readError}`, []), advice: `Check ${settingName}.` };
    }
    // The binary may be for another system, so search it for its embedded version string instead of running it.
    if (binary === undefined || (await fileContains(binary, version))) return undefined;
    return { ...refuse(`${binary} is not k0s ${version}`, []), advice: "Pass the backup's version with --k0s-binary." };
}
