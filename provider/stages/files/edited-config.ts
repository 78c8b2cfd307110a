import { CONFIG_PATH, configPathOf } from "../../adapters/k0s/paths";
import { RUNTIME_CONFIG } from "../../adapters/kube/local-api-server";
import type { Deadline } from "../../basics/deadline";
import { namesConfig, type RuntimeConfig, tryReadYaml } from "../../cluster/config-files";
import { findPendingFixedEdits, wasLoadedFromFile } from "../../decide/host/edited-config";
import { describeFault } from "../../decide/host/next-start";
import { ownershipMarkerOf } from "../../decide/identity/identity";
import type { FileFindings } from "../../model/machine/next-start";
import type { HostOperation } from "../operation";
import type { RunningNode } from "./files-in-use";

/** For `pulumi refresh`: the fixed settings that were edited in k0s.yaml since k0s started. */
export async function inspectEditedConfig(
    { target, hostFacts, inputs, currentConfig }: RunningNode & Pick<HostOperation, "inputs">,
    deadline: Deadline,
): Promise<FileFindings | undefined> {
    // A change of settings rewrites the file before it restarts k0s.
    if (hostFacts.nextStart?.isConfigNewer !== true || ownershipMarkerOf(hostFacts)?.operation !== undefined)
        return undefined;
    const args = hostFacts.units.controller?.args ?? [];
    const path = configPathOf(args);
    const file = currentConfig ?? (await tryReadYaml(target, path, deadline));
    const runtime = await tryReadYaml(target, RUNTIME_CONFIG, deadline);
    const running = (runtime as RuntimeConfig | undefined)?.spec?.nodeConfig;
    const names = findPendingFixedEdits({ file, running, declared: inputs.k0sConfig }, args);
    if (names.length === 0) return undefined;
    return {
        warning: `${path} was edited, and the next start of k0s may break the cluster. Restore ${names.join(", ")} from ${RUNTIME_CONFIG}`,
        failures: names.map((name) => ({ path, what: `${name} in k0s.yaml differs from the running k0s` })),
    };
}

/**
 * For `pulumi refresh`: a deleted k0s.yaml that no `--config` flag names. The probe cannot tell that from a k0s that
 * never had the file.
 */
export async function inspectDefaultConfig(
    { target, hostFacts }: Pick<HostOperation, "target" | "hostFacts">,
    deadline: Deadline,
): Promise<FileFindings | undefined> {
    const args = hostFacts.units.controller?.args;
    if (args === undefined || namesConfig(args) || (await target.exists(CONFIG_PATH, deadline))) return undefined;
    const { spec } = ((await tryReadYaml(target, RUNTIME_CONFIG, deadline)) ?? {}) as RuntimeConfig;
    if (spec?.k0sVars?.StartupConfigPath !== CONFIG_PATH || !wasLoadedFromFile(spec.nodeConfig)) return undefined;
    return {
        warning: `${CONFIG_PATH} was deleted, so k0s would start with its defaults. Restore it from ${RUNTIME_CONFIG}`,
        failures: [{ path: CONFIG_PATH, what: describeFault({ kind: "config-missing", path: CONFIG_PATH }) }],
    };
}
