/**
 * Restores the previous binary of a cluster's only controller, which an upgrade has left down. The update's own rollback
 * cannot do that in a later run, because it needs the API.
 */
import { type MkeError, RefusedError } from "../basics/errors";
import { isRefusal, toRefusedError } from "../decide/plans/refusal";
import { planLoneRollback } from "../decide/upgrade/plan-rollback";
import type { InstallContext } from "../stages/operation";
import { restoreAndRestart } from "../stages/service/reconfigure-service";
import { reinstateOldBundles } from "../stages/upgrade/image-bundles";
import { rollBackBinary, verifyAndStopForRollback } from "../stages/upgrade/rollback";

/** Call with fresh facts, once k0s has had its time to start. Rethrows `timeout` if no upgrade can be its cause. */
export async function rollBackLoneController(host: InstallContext, timeout: MkeError): Promise<void> {
    const { hostFacts, inputs, log, nodeName } = host;
    const rollback = planLoneRollback(hostFacts, inputs);
    if (rollback === undefined) throw timeout;
    if (isRefusal(rollback)) throw toRefusedError(rollback, inputs.host);
    const { from: installed, to: previous } = rollback;
    if (rollback.kind === "needs-revert")
        throw new RefusedError({
            ...timeout.details,
            what: `k0s has not come up since its upgrade from ${previous} to ${installed}`,
            evidence: timeout.details.what,
            advice: `Fix the cause that k0s's log names, or revert \`k0s.version\` to ${previous}. Then run \`pulumi up\`.`,
            timeoutsToRaise: [],
            topic: "upgrade-failed",
        });
    await verifyAndStopForRollback(host, rollback);
    log.warn(`${nodeName} is rolled back to k0s ${previous}, because ${installed} has not come up`);
    await reinstateOldBundles(host);
    await rollBackBinary(host, rollback);
    await restoreAndRestart(
        { ...host, inputs: { ...inputs, k0s: { ...inputs.k0s, version: previous } } },
        [],
        [],
        undefined,
    );
}
