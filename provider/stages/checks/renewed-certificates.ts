import { optional } from "../../basics/optional";
import { unrenewedWarning } from "../../decide/state/certificates";
import type { HostOperation } from "../operation";
import { commandDeadline } from "../timing";

/**
 * Warns if a controller's restart did not renew its certificates. That is no error, because `restartTriggers` has other
 * uses too.
 */
export async function warnUnlessRenewed({ kind, target, inputs, hostFacts, log }: HostOperation): Promise<void> {
    if (kind !== "controller" || hostFacts.certificates === undefined) return;
    const paths = { dataDir: inputs.dataDir, k0sPath: inputs.k0s.installPath };
    const after = await optional(target.probe(paths, commandDeadline()));
    const warning = after ? unrenewedWarning(hostFacts, after) : "could not check that the certificates were renewed";
    if (warning !== undefined) log.warn(warning);
}
