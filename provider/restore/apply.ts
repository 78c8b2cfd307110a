/**
 * Carries out a restore: fences (stops and resets) the surviving controllers, restores the backup on the target host,
 * and reconnects the workers.
 */
import type { Archive } from "../adapters/backup/archive";
import { prefixedLog } from "../basics/log";
import type { OpenHost } from "../cluster/shared-controller";
import type { ProbedNode, RestorePlan } from "../decide/plans/plan-restore";
import { isDeletedByFencing, restoreToken } from "../decide/plans/restore-hosts";
import { MARKER_AS_LOCK } from "../lock/no-lock";
import { machineOn } from "../operations/reconcile/target";
import {
    checkTarget,
    fenceController,
    prepareTarget,
    restoreController,
    restoreWorkers,
} from "../pipelines/restore-cluster";
import type { Machine } from "../stages/operation";
import { stageBesideRunning } from "../stages/restore/binary";
import { claimHost } from "../stages/restore/hosts";
import type { Restoration } from "../stages/restore/restoration";
import { requireResettable } from "../stages/service/reset-scope";

/** Checks that the hosts can be reset and that the target can receive its files. Changes nothing. */
export async function checkHosts(plan: RestorePlan, archive: Archive, openHost: OpenHost): Promise<void> {
    for (const node of plan.fence) await requireResettable(survivorOf(node, openHost));
    for (const node of plan.resetWorkers) await requireResettable(workerOf(node, openHost));
    if (plan.progress === "serving") return;
    // Ignore the files that fencing will delete from the target before the restore writes to it.
    const stays = (path: string): boolean =>
        !plan.fence.includes(plan.target) || !isDeletedByFencing(plan.target.host, path);
    const restoration = restorationOf(
        plan,
        { ...archive, files: archive.files.filter(({ path }) => stays(path)), bundles: [] },
        openHost,
    );
    const files = Object.fromEntries(Object.entries(restoration.inputs.files).filter(([path]) => stays(path)));
    await checkTarget({ ...restoration, inputs: { ...restoration.inputs, files }, wasAlreadyChanged: false });
}

/**
 * `decide` probes the hosts and plans again between phases, so a resumed restore takes the same path as an
 * uninterrupted one.
 */
export async function apply(
    first: RestorePlan,
    decide: () => Promise<RestorePlan>,
    archive: Archive,
    openHost: OpenHost,
): Promise<void> {
    const restorationFor = (plan: RestorePlan): Restoration => restorationOf(plan, archive, openHost);
    const fence = async (nodes: readonly ProbedNode[]): Promise<void> => {
        for (const node of nodes) await fenceController(survivorOf(node, openHost));
    };

    let plan = first;
    if (plan.progress !== "serving") {
        // Write a claim file to each host first. If two restores run at once, at least one sees the other's claim when
        // it plans again.
        for (const node of [...plan.fence, ...plan.workers, ...plan.resetWorkers])
            await claimHost(machineOf(node, openHost), restorationFor(plan));
        if (plan.fence.includes(plan.target)) {
            await stageBesideRunning(machineOf(plan.target, openHost), plan.version);
            await fence((await decide()).fence);
            plan = await decide();
        }
        await prepareTarget(restorationFor(plan));
        plan = await decide();
    }
    await fence(plan.fence);
    const restoration = restorationFor(plan);
    if (plan.progress !== "serving") await restoreController(restoration);
    await restoreWorkers(restoration, (node) => workerOf(node, openHost));
}

function restorationOf(plan: RestorePlan, archive: Archive, openHost: OpenHost): Restoration {
    return {
        ...machineOf(plan.target, openHost),
        ...{ archive, plan, openHost, nodeName: plan.nodeName, peerAddress: plan.peerAddress },
        token: restoreToken(archive.facts),
        wasAlreadyChanged: true,
        held: MARKER_AS_LOCK,
        cluster: { config: archive.config, helperFacts: archive.facts },
    };
}

function machineOf({ inputs, host }: ProbedNode, openHost: OpenHost): Machine {
    return { ...machineOn(openHost(inputs.host, inputs.connection), inputs, host), log: prefixedLog(inputs.host) };
}

/**
 * Describes a surviving controller that is to be reset. Sets `isLastController` so that the reset preserves the
 * encryption key, which is needed to read the etcd data that fencing moves aside.
 */
function survivorOf(node: ProbedNode, openHost: OpenHost): Machine {
    return { ...machineOf(node, openHost), kind: "controller", isLastController: true };
}

function workerOf(node: ProbedNode, openHost: OpenHost): Machine {
    return { ...machineOf(node, openHost), kind: "worker" };
}
