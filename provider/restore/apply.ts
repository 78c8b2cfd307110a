/**
 * Restores a cluster from a backup onto one controller host, the "target". The restore has three phases:
 * 1. Fence the surviving controllers: stop and reset them, so that the old cluster cannot run alongside the restored
 *    cluster. The target may itself be a surviving controller.
 * 2. Restore the backup on the target and start k0s.
 * 3. Point `plan.workers` at the target. Reset `plan.resetWorkers`, whose k0s version does not suit the restored
 *    cluster.
 *
 * An interrupted restore can be run again. `plan.progress` is "serving" if an earlier run has completed phase 2.
 */
import type { Archive } from "../adapters/backup/archive";
import { recover, REFUSAL } from "../basics/errors";
import { prefixedLog } from "../basics/log";
import type { HostOpener } from "../cluster/shared-controller";
import type { ReachableNode, RestorePlan } from "../decide/backups/plan-restore";
import { isDeletedByReset, restoreToken } from "../decide/backups/restore-hosts";
import { MARKER_ONLY_LOCK } from "../lock/no-lock";
import { hostContextOf } from "../operations/reconcile/target";
import {
    checkRestoreDropIns,
    checkRestoreFiles,
    checkRestoreWorkers,
    fenceController,
    prepareRestoreTarget,
    restoreController,
    restoreWorkers,
} from "../pipelines/restore-cluster";
import { checkSelinuxLabels } from "../stages/files/label-selinux";
import type { HostContext } from "../stages/operation";
import { stageRestoreBinary } from "../stages/restore/binary";
import { writeRestoreClaim } from "../stages/restore/hosts";
import type { RestoreContext } from "../stages/restore/restore-context";
import { requireResettable } from "../stages/service/reset-scope";

/** Runs every check that needs more than the plan's facts, so that none first refuses after a change. Changes nothing. */
export async function checkHosts(plan: RestorePlan, archive: Archive, openHost: HostOpener): Promise<void> {
    for (const node of plan.controllersToFence)
        await requireResettable(toSurvivingController(node, openHost), `${node.inputs.dataDir}/etcd/member`);
    for (const node of plan.resetWorkers) await requireResettable(toWorkerContext(node, openHost));
    if (plan.progress === "serving") return;
    const context = { ...buildRestoreContext(plan, archive, openHost), wasAlreadyChanged: false };
    await (plan.controllersToFence.includes(plan.target) ? checkSurvivingTarget(context) : checkTarget(context));
    await checkRestoreWorkers(context, (node) => toWorkerContext(node, openHost));
}

/** The hook cannot run earlier, because the reset would delete its files. So no check may wait for it. */
function checkSurvivingTarget({ inputs, ...context }: RestoreContext): Promise<void> {
    const check = checkTarget({ ...context, inputs: { ...inputs, hooks: { ...inputs.hooks, beforeAdd: [] } } });
    return recover(check, REFUSAL, (error) => {
        throw error.withAddedAdvice("Correct the host by hand, because `hooks.beforeAdd` runs only after its reset.");
    });
}

async function checkTarget({ archive, ...restoration }: RestoreContext): Promise<void> {
    const { plan } = restoration;
    // Check only the paths that fencing leaves in place on the target, because a deleted file cannot conflict with the
    // restore.
    const survivesFencing = (path: string): boolean =>
        !plan.controllersToFence.includes(plan.target) || !isDeletedByReset(plan.target.host, path);
    const archivedFiles = {
        files: archive.files.filter(({ path }) => survivesFencing(path)),
        bundles: archive.bundles.filter(({ path }) => survivesFencing(`${plan.target.inputs.dataDir}/${path}`)),
    };
    const context = { ...restoration, archive: { ...archive, ...archivedFiles } };
    const files = Object.fromEntries(Object.entries(context.inputs.files).filter(([path]) => survivesFencing(path)));
    await checkRestoreFiles({ ...context, inputs: { ...context.inputs, files } });
    // Every drop-in in `files` is written after fencing, so all of them count.
    await checkRestoreDropIns(context);
    await checkSelinuxLabels(context);
}

/**
 * Runs the restore. `replan` probes the hosts and returns a new plan. It is called between phases, so that a resumed
 * restore takes the same path as an uninterrupted restore.
 */
export async function applyRestore(
    initialPlan: RestorePlan,
    replan: () => Promise<RestorePlan>,
    archive: Archive,
    openHost: HostOpener,
): Promise<void> {
    const contextFor = (plan: RestorePlan): RestoreContext => buildRestoreContext(plan, archive, openHost);
    const fenceControllers = async (nodes: readonly ReachableNode[]): Promise<void> => {
        for (const node of nodes) await fenceController(toSurvivingController(node, openHost));
    };

    let plan = initialPlan;
    if (plan.progress !== "serving") {
        // First write a claim, a file that names this restore's target, to each host. If two restores run at once, at
        // least one sees the other's claim when it plans again.
        for (const node of [...plan.controllersToFence, ...plan.workers, ...plan.resetWorkers])
            await writeRestoreClaim(toHostContext(node, openHost), contextFor(plan));
        // Normally the target receives its files before any controller is fenced, so that a missing file fails early.
        // If the target must be fenced too, the reset would delete those files. In that case, copy only the k0s binary
        // to a temporary path, and fence before preparing the target.
        if (plan.controllersToFence.includes(plan.target)) {
            await stageRestoreBinary(toHostContext(plan.target, openHost), plan.version);
            await fenceControllers((await replan()).controllersToFence);
            plan = await replan();
        }
        await prepareRestoreTarget(contextFor(plan));
        plan = await replan();
    }
    await fenceControllers(plan.controllersToFence);
    const context = contextFor(plan);
    if (plan.progress !== "serving") await restoreController(context);
    await restoreWorkers(context, (node) => toWorkerContext(node, openHost));
}

function buildRestoreContext(plan: RestorePlan, archive: Archive, openHost: HostOpener): RestoreContext {
    return {
        ...toHostContext(plan.target, openHost),
        archive,
        plan,
        openHost,
        nodeName: plan.nodeName,
        peerAddress: plan.peerAddress,
        // Written to the marker, so that a rerun recognises its own work.
        token: restoreToken(archive.facts),
        // Earlier phases may have changed the host. `checkHosts` overrides this, because it runs before them.
        wasAlreadyChanged: true,
        // No cluster is available to hold a Lease. Instead, each script verifies the marker before changing the host.
        heldLock: MARKER_ONLY_LOCK,
        // A join reads these values from a running controller (the "helper"). A restore takes them from the backup.
        cluster: { config: archive.config, helperControllerFacts: archive.facts },
    };
}

function toHostContext({ inputs, host }: ReachableNode, openHost: HostOpener): HostContext {
    return {
        ...hostContextOf(openHost(inputs.host, inputs.connection), inputs, host),
        log: prefixedLog(inputs.host),
    };
}

/**
 * Describes a surviving controller that is to be reset. Sets `isLastController` so that the reset preserves the
 * encryption key, which is needed to read the etcd data that fencing moves aside.
 */
function toSurvivingController(node: ReachableNode, openHost: HostOpener): HostContext {
    return { ...toHostContext(node, openHost), kind: "controller", isLastController: true };
}

function toWorkerContext(node: ReachableNode, openHost: HostOpener): HostContext {
    return { ...toHostContext(node, openHost), kind: "worker" };
}
