import { formatMessage } from "../../basics/message";
import { allowSettingsAdvice } from "../../model/waivers";
import { CONFIG_PATH, configPathOf } from "../../adapters/k0s/paths";
import { RUNTIME_CONFIG } from "../../adapters/kube/local-api-server";
import type { Deadline } from "../../basics/deadline";
import { formatList } from "../../basics/text";
import { namesConfig, type RuntimeConfig, tryReadYaml } from "../../cluster/config-files";
import { findPendingFixedEdits, wasLoadedFromFile } from "../../decide/host/edited-config";
import { ownershipMarkerOf } from "../../decide/identity/identity";
import type { FileFindings } from "../../model/machine/next-start";
import { describeDrift } from "../../model/drift-sentences";
import { isBelowAny } from "../../model/settings/table";
import type { HostOperation } from "../operation";
import { hostRefusal } from "../refusal";
import type { RunningNode } from "./files-in-use";

/** For `pulumi refresh`: the fixed settings that were edited in k0s.yaml since k0s started. */
export async function inspectEditedConfig(
    node: RunningNode & Pick<HostOperation, "inputs">,
    deadline: Deadline,
): Promise<FileFindings | undefined> {
    const path = configPathOf(node.hostFacts.units.controller?.args ?? []);
    const names = await listFixedEdits(node, node.inputs.k0sConfig, deadline);
    if (names.length === 0) return undefined;
    return {
        warning: formatMessage({
            what: `${path} was edited, and the next start of k0s may break the cluster`,
            advice: `Restore ${formatList(names)} from ${RUNTIME_CONFIG}.`,
        }),
        failures: names.map((name) => ({ path, drift: { kind: "edited-field", subject: name } })),
    };
}

/** Refuses a restart that would apply such an edit. `written` has the fields that the update writes, with their own checks. */
export async function requireNoFixedEdit(
    operation: HostOperation,
    written: unknown,
    deadline: Deadline,
): Promise<void> {
    const names = await listFixedEdits(operation, written, deadline);
    if (names.every((name) => isBelowAny(name, operation.permittedSettings))) return;
    throw hostRefusal(operation, {
        stage: "checking the next start of k0s",
        what: "k0s would not come back as it was",
        evidence: names.map(describeEdit),
        advice: [`Restore the value from ${RUNTIME_CONFIG}.`, allowSettingsAdvice("For a planned migration", names)],
        concern: "k0s-settings",
    });
}

function describeEdit(name: string): string {
    return describeDrift({ kind: "edited-field", subject: name });
}

async function listFixedEdits(
    { target, hostFacts, currentConfig }: RunningNode,
    declared: unknown,
    deadline: Deadline,
): Promise<string[]> {
    // A change of settings rewrites the file before it restarts k0s.
    if (hostFacts.nextStart?.isConfigNewer !== true || ownershipMarkerOf(hostFacts)?.operation !== undefined) return [];
    const args = hostFacts.units.controller?.args ?? [];
    const file = currentConfig ?? (await tryReadYaml(target, configPathOf(args), deadline));
    const runtime = (await tryReadYaml(target, RUNTIME_CONFIG, deadline)) as RuntimeConfig | undefined;
    return findPendingFixedEdits({ file, running: runtime?.spec?.nodeConfig, declared }, args);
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
        failures: [{ path: CONFIG_PATH, drift: { kind: "config-missing", subject: CONFIG_PATH } }],
    };
}
