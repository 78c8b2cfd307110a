/** Checks the local files that a restore will upload. */
import { fileContains, requireReadable } from "../adapters/local/check-file";
import type { RestorePlan } from "../decide/plans/plan-restore";
import { type Refusal, refuse } from "../decide/plans/refusal";
import { reasonOf } from "../basics/errors";

/**
 * `isExplicit` is true if the binary was given with --k0s-binary. It is then checked even if the host already has that
 * version.
 */
export async function refuseInvalidLocalSources(plan: RestorePlan, isExplicit: boolean): Promise<Refusal | undefined> {
    const { target, version, progress } = plan;
    if (progress === "serving") return undefined;
    const { k0s, files } = target.inputs;
    const binary = isExplicit || target.host.binary?.version !== version ? k0s.localPath : undefined;
    const sources = [binary, ...Object.values(files).map(({ source }) => source)].filter((path) => path !== undefined);
    for (const path of sources) {
        const failure = await requireReadable(path).then(() => undefined, reasonOf);
        const name = path !== binary ? "`files`" : isExplicit ? "--k0s-binary" : "`k0s.localPath`";
        if (failure !== undefined)
            return { ...refuse(`${path} cannot be read: ${failure}`, []), advice: `Check ${name}.` };
    }
    // The binary may be for another system, so it is not run. k0s's version is linked into it as plain text.
    if (binary === undefined || (await fileContains(binary, version))) return undefined;
    return { ...refuse(`${binary} is not k0s ${version}`, []), advice: "Pass the backup's version with --k0s-binary." };
}
