/**
 * Verifies a node after its upgrade. A drained node that fails can wait for the next run. An undrained node still has
 * its pods, so it gets its previous binary and settings back at once.
 */
import { bestEffort } from "../basics/best-effort";
import { Deadline } from "../basics/deadline";
import { withEarlyTimeout } from "../basics/early-timeout";
import { reasonOf, recover } from "../basics/errors";
import type { Fallback } from "../decide/rollout/plan-node-update";
import { failsWithRunningEtcd } from "../decide/settings/write-watch";
import { withRollbackLock } from "../lock/rollback-lock";
import { HEALTH_CHECK } from "../model/checks/health";
import { extendLockLease } from "../stages/hold-lock";
import { isEvictable } from "../stages/node/drain-round";
import type { HostOperation } from "../stages/operation";
import { isRollbackQuorumSafe, restoreAndRestart } from "../stages/service/reconfigure-service";
import { protectLaterEdits } from "../stages/service/later-edits";
import { listEtcdPeers, recordRollback } from "../stages/service/restore-point";
import { reinstateOldBundles } from "../stages/upgrade/image-bundles";
import { rollBackBinary } from "../stages/upgrade/rollback";
import { restoreClusterConfig, writeCommonSettings } from "../stages/upgrade/settings";
import { around, step, type Steps } from "./pipeline";
import { verifyVersionSwitch, waitForVersion } from "./switch-version";
import type { UpdateContext } from "./update-checks";

/** By default, Kubernetes evicts pods 300 s after their Node has become NotReady. The rest is for the second restart. */
const RETURN_SECONDS = 180;
const SLOW_NODE_ADVICE = `An undrained node must be Ready within ${RETURN_SECONDS} s. If this one needs longer, set \`drain.enabled: true\`.`;

/** Undefined if a failure leaves the new binary in place. */
export function verifyUndrainedUpgrade(update: UpdateContext): Steps<HostOperation> {
    const { upgrade, drain, fallback } = update;
    if (drain || upgrade === undefined || fallback === undefined) return undefined;
    return around<HostOperation>(
        (operation, run) => fallBackOnFailure(operation, fallback, update, run),
        step(verifyVersionSwitch, upgrade),
    );
}

async function fallBackOnFailure(
    operation: HostOperation,
    fallback: Fallback,
    update: UpdateContext,
    run: () => Promise<void>,
): Promise<void> {
    const { cluster, nodeName, progress } = operation;
    const limit = Deadline.afterSeconds(RETURN_SECONDS);
    const hasLimit = fallback.canDrain && progress.baseline?.[HEALTH_CHECK.ready]?.status === "ok";
    let isLate = false;
    const risksPods = async (): Promise<boolean> =>
        (await cluster.kube.node(nodeName))?.ready === false && (await cluster.kube.podsOn(nodeName)).some(isEvictable);
    const isEvictionNear = async (): Promise<boolean> =>
        (isLate ||= hasLimit && limit.expired && (await bestEffort(risksPods())) === true);
    await recover(withEarlyTimeout(isEvictionNear, run), ["timeout", "command-failed"], async (error) => {
        // k0s runs, and new encryption keys explain the failure. They have a rollback of their own.
        if (progress.keyChange !== undefined && failsWithRunningEtcd(progress.writeWatch)) throw error;
        const outcome = await recover(
            restorePreviousBinary(withRollbackLock(operation), fallback, update),
            "any",
            (failure) => `The rollback to k0s ${fallback.to} failed too: ${reasonOf(failure)}.`,
        );
        const explained = error.withAddedAdvice(outcome);
        throw isLate ? explained.withAddedAdvice(SLOW_NODE_ADVICE) : explained;
    });
}

/**
 * Needs no API, which is down without one of at most two controllers. The upgrade stays recorded as unfinished, so the
 * other nodes wait until a later run has repeated or reverted it. Returns the outcome, for the error message.
 */
async function restorePreviousBinary(
    upgraded: HostOperation,
    fallback: Fallback,
    { upgrade, reconfigure }: UpdateContext,
): Promise<string> {
    const { hostFacts, cluster, kind, log, nodeName, progress } = upgraded;
    const peers = listEtcdPeers(upgraded);
    if (!(await isRollbackQuorumSafe(upgraded, peers, cluster)))
        return `It keeps k0s ${fallback.from}, because another restart is unsafe while other etcd members are unhealthy.`;
    log.warn(`${nodeName} is rolled back to k0s ${fallback.to}, because it still has its pods`);
    // A restart is refused if the binary is older than the running k0s, which an earlier run may have upgraded.
    const status = { ...hostFacts.status, version: fallback.to };
    const operation = { ...upgraded, hostFacts: { ...hostFacts, status } };
    if (kind === "controller") await extendLockLease(operation);
    const { common } = reconfigure.value ?? {};
    if (progress.writeWatch !== undefined) await protectLaterEdits(operation, progress.writeWatch.point);
    await reinstateOldBundles(operation);
    if (common !== undefined)
        await writeCommonSettings(operation, common.encryptedRollbackFiles ?? common.rollbackFiles);
    await rollBackBinary(operation, fallback);
    await restoreAndRestart(operation, common?.previousFiles ?? [], peers, cluster);
    await waitForVersion(operation, fallback);
    progress.hasRestoredBinary = true;
    if (common !== undefined) await recordRollback(operation);
    // Any other controller that has the new version reads the object too.
    if (common?.object && upgrade?.isFirstController) await restoreClusterConfig(operation, common.previousSpec);
    return `Its previous binary was restored${common ? " with its old settings" : ""}, and it runs k0s ${fallback.to} again.`;
}
