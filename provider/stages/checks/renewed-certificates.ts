import { optional } from "../../basics/optional";
import { unrenewedWarning } from "../../decide/state/certificates";
import type { HostOperation } from "../operation";
import { commandDeadline } from "../timing";

/** Only warns, because `restartTriggers` has other uses than renewing certificates. */
export async function warnUnlessRenewed({ kind, target, inputs, hostFacts, log }: HostOperation): Promise<void> {
    if (kind !== "controller" || hostFacts.certificates === undefined) return;
    const paths = { dataDir: inputs.dataDir, k0sPath: inputs.k0s.installPath };
    const after = await optional(target.probe(paths, commandDeadline()));
    const warning = after ? unrenewedWarning(hostFacts, after) : "could not check that the certificates were renewed";
    if (warning !== undefined) log.warn(warning);
}
