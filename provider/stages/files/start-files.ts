import { checkOrWarn } from "../../basics/best-effort";
import type { Drift } from "../../model/drift";
import type { HostOperation } from "../operation";
import { commandDeadline } from "../timing";
import { inspectDropIns } from "./drop-ins";
import { inspectDefaultConfig, inspectEditedConfig } from "./edited-config";
import { inspectConfigFiles, inspectProfileFiles, type RunningNode } from "./files-in-use";

/** Warns of problems in the files that k0s reads at its start. Returns those that only an administrator can repair. */
export async function inspectStartFiles(
    node: RunningNode & Pick<HostOperation, "inputs" | "cluster" | "log">,
): Promise<Drift[]> {
    const reported: Drift[] = [];
    for (const inspect of [
        inspectEditedConfig,
        inspectDefaultConfig,
        inspectConfigFiles,
        inspectProfileFiles,
        inspectDropIns,
    ]) {
        const { warning, failures = [] } =
            (await checkOrWarn(node.log, "the files that k0s reads at its start", inspect(node, commandDeadline()))) ??
            {};
        if (warning !== undefined) node.log.warn(warning);
        // A file that pulumi-mke wrote is compared with `files`, and an update restores it.
        const foreign = failures.filter(({ path }) => node.hostFacts.marker?.files?.[path] === undefined);
        reported.push(...foreign.map(({ drift }) => drift));
    }
    return reported;
}
