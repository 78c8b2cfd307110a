/**
 * Carries out a restore: fences (stops and resets) the surviving controllers, restores the backup on the target host,
 * and reconnects the workers. `plan.progress` is "serving" if an earlier run has already restored and started the
 * target.
 */
import type { Archive } from "../adapters/backup/archive";
import { prefixedLog } from "../basics/log";
import type { OpenHost } from "../cluster/shared-controller";
import type { ProbedNode, RestorePlan } from "../decide/plans/plan-restore";
import { isDeletedByFencing, restoreToken } from "../decide/plans/restore-hosts";
import { MARKER_ONLY_LOCK } from "../lock/no-lock";
import { machineContextOf } from "../operations/reconcile/target";
import {
    checkRestoreTarget,
    fenceController,
    prepareRestoreTarget,
    restoreController,
    restoreWorkers,
} from "../pipelines/restore-cluster";
import type { HostContext } from "../stages/operation";
import { stageRestoreBinary } from "../stages/restore/binary";
import { writeRestoreClaim } from "../stages/restore/hosts";
import type { RestoreContext } from "../stages/restore/restore-context";
import { requireResettable } from "../stages/service/reset-scope";

/** Checks that the hosts can be reset and that the target can receive its files. Changes nothing. */
export async function checkHosts(plan: RestorePlan, archive: Archive, openHost: OpenHost): Promise<void> {
    for (const node of plan.controllersToFence) await requireResettable(toSurvivingController(node, openHost));
    for (const node of plan.resetWorkers) await requireResettable(toWorkerContext(node, openHost));
    if (plan.progress === "serving") return;
    // Ignore the files that fencing will delete from the target before the restore writes to it.
    const survivesFencing = (path: string): boolean =>
        !plan.controllersToFence.includes(plan.target) || !isDeletedByFencing(plan.target.host, path);
    const context = buildRestoreContext(
        plan,
        { ...archive, files: archive.files.filter(({ path }) => survivesFencing(path)), bundles: [] },
        openHost,
    );
    const files = Object.fromEntries(Object.entries(context.inputs.files).filter(([path]) => survivesFencing(path)));
    await checkRestoreTarget({ ...context, inputs: { ...context.inputs, files }, wasAlreadyChanged: false });
}

/**
 * `replan` probes the hosts and plans again between phases, so a resumed restore takes the same path as an
 * uninterrupted one.
 */
export async function applyRestore(
    initialPlan: RestorePlan,
    replan: () => Promise<RestorePlan>,
    archive: Archive,
    openHost: OpenHost,
): Promise<void> {
    const contextFor = (plan: RestorePlan): RestoreContext => buildRestoreContext(plan, archive, openHost);
    const fenceControllers = async (nodes: readonly ProbedNode[]): Promise<void> => {
        for (const node of nodes) await fenceController(toSurvivingController(node, openHost));
    };

    let plan = initialPlan;
    if (plan.progress !== "serving") {
        // First write a claim, a file that names this restore's target, to each host. If two restores run at once, at
        // least one sees the other's claim when it plans again.
        for (const node of [...plan.controllersToFence, ...plan.workers, ...plan.resetWorkers])
            await writeRestoreClaim(toHostContext(node, openHost), contextFor(plan));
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

function buildRestoreContext(plan: RestorePlan, archive: Archive, openHost: OpenHost): RestoreContext {
    return {
        ...toHostContext(plan.target, openHost),
        ...{ archive, plan, openHost, nodeName: plan.nodeName, peerAddress: plan.peerAddress },
        token: restoreToken(archive.facts),
        wasAlreadyChanged: true,
        heldLock: MARKER_ONLY_LOCK,
        cluster: { config: archive.config, helperFacts: archive.facts },
    };
}

function toHostContext({ inputs, host }: ProbedNode, openHost: OpenHost): HostContext {
    return {
        ...machineContextOf(openHost(inputs.host, inputs.connection), inputs, host),
        log: prefixedLog(inputs.host),
    };
}

/**
 * Describes a surviving controller that is to be reset. Sets `isLastController` so that the reset preserves the
 * encryption key, which is needed to read the etcd data that fencing moves aside.
 */
function toSurvivingController(node: ProbedNode, openHost: OpenHost): HostContext {
    return { ...toHostContext(node, openHost), kind: "controller", isLastController: true };
}

function toWorkerContext(node: ProbedNode, openHost: OpenHost): HostContext {
    return { ...toHostContext(node, openHost), kind: "worker" };
}
