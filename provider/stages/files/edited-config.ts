import { configPathOf } from "../../adapters/k0s/paths";
import { RUNTIME_CONFIG } from "../../adapters/kube/local-api-server";
import type { Deadline } from "../../basics/deadline";
import { readYaml, type RuntimeConfig } from "../../cluster/controller";
import { findPendingFixedEdits } from "../../decide/host/edited-config";
import { ownershipMarkerOf } from "../../decide/identity/identity";
import type { FileFindings } from "../../model/machine/next-start";
import type { HostOperation } from "../operation";

/** For `pulumi refresh`: the fixed settings that were edited in k0s.yaml since k0s started. */
export async function inspectEditedConfig(
    { target, hostFacts, inputs }: Pick<HostOperation, "target" | "hostFacts" | "inputs">,
    deadline: Deadline,
): Promise<FileFindings | undefined> {
    // A change of settings rewrites the file before it restarts k0s.
    if (hostFacts.nextStart?.isConfigNewer !== true || ownershipMarkerOf(hostFacts)?.operation !== undefined)
        return undefined;
    const args = hostFacts.units.controller?.args ?? [];
    const path = configPathOf(args);
    const [file, runtime] = await Promise.all([path, RUNTIME_CONFIG].map((one) => readYaml(target, one, deadline)));
    const running = (runtime as RuntimeConfig | undefined)?.spec?.nodeConfig;
    const names = findPendingFixedEdits({ file, running, declared: inputs.k0sConfig }, args);
    if (names.length === 0) return undefined;
    return {
        warning: `${path} was edited, and the next start of k0s may break the cluster. Restore ${names.join(", ")} from ${RUNTIME_CONFIG}`,
        failures: names.map((name) => ({ path, what: `${name} in k0s.yaml differs from the running k0s` })),
    };
}
