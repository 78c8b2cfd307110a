/**
 * Restores the previous binary of a cluster's only controller, which an upgrade has left down. The update's own rollback
 * cannot do that in a later run, because it needs the API.
 */
import { type MkeError, RefusedError } from "../basics/errors";
import { ownershipMarkerOf } from "../decide/identity/identity";
import { isRefusal, toRefusedError } from "../decide/plans/refusal";
import { planRollback } from "../decide/upgrade/plan-rollback";
import { installedVersion } from "../decide/upgrade/plan-upgrade";
import { haveSameMinor } from "../model/versions/undrained-upgrade";
import type { InstallContext } from "../stages/operation";
import { restoreAndRestart } from "../stages/service/reconfigure-service";
import { reinstateOldBundles } from "../stages/upgrade/image-bundles";
import { rollBackBinary, verifyAndStopForRollback } from "../stages/upgrade/rollback";

/**
 * Call with fresh facts, once k0s has had its time to start. A patch release is always rolled back, and a minor version
 * only after a revert. Rethrows `timeout` if no upgrade can be its cause.
 */
export async function rollBackLoneController(host: InstallContext, timeout: MkeError): Promise<void> {
    const { hostFacts, inputs, log, nodeName } = host;
    const previous = ownershipMarkerOf(hostFacts)?.operation?.origin?.version;
    const installed = installedVersion(hostFacts);
    if (previous === undefined || installed === undefined || installed === previous) throw timeout;
    if (hostFacts.status.state === "responding") throw timeout;
    const k0s = haveSameMinor(previous, installed) ? { ...inputs.k0s, version: previous } : inputs.k0s;
    const rollback = planRollback(hostFacts, { ...inputs, k0s });
    if (rollback === undefined)
        throw new RefusedError({
            ...timeout.details,
            what: `k0s has not come up since its upgrade from ${previous} to ${installed}`,
            evidence: timeout.details.what,
            advice: `Fix the cause that k0s's log names, or revert \`k0s.version\` to ${previous}. Then run \`pulumi up\`.`,
            timeoutsToRaise: [],
            topic: "upgrade-failed",
        });
    if (isRefusal(rollback)) throw toRefusedError(rollback, inputs.host);
    await verifyAndStopForRollback(host, rollback);
    log.warn(`${nodeName} is rolled back to k0s ${previous}, because ${installed} has not come up`);
    await reinstateOldBundles(host);
    await rollBackBinary(host, rollback);
    await restoreAndRestart({ ...host, inputs: { ...inputs, k0s: { ...k0s, version: previous } } }, [], [], undefined);
}
