import { bestEffort } from "../../basics/best-effort";
import { unrenewedWarning } from "../../decide/health/certificates";
import type { HostOperation } from "../operation";
import { reprobe } from "../reprobe";

/**
 * Warns if a controller's restart did not renew its certificates. This is not an error, because the user may have
 * changed `restartTriggers` for a reason other than renewal.
 */
export async function warnUnlessCertsRenewed({ kind, target, inputs, hostFacts, log }: HostOperation): Promise<void> {
    if (kind !== "controller" || hostFacts.certificates === undefined) return;
    const factsAfterRestart = await bestEffort(reprobe({ target, inputs }));
    const warning = factsAfterRestart
        ? unrenewedWarning(hostFacts, factsAfterRestart)
        : "could not check that the certificates were renewed";
    if (warning !== undefined) log.warn(warning);
}
