/**
 * The steps of `pulumi-mke restore`, which recreates a cluster from a backup. The backup is restored on one host, the
 * "target", which becomes the only controller. The surviving old controllers are stopped and reset ("fenced") before
 * the target starts. Finally, the workers are pointed at the target. `restore/apply.ts` calls these pipelines.
 *
 * A pipeline runs its steps in order and skips entries that are `false`. `step(fn, ...args)` passes extra arguments.
 */
import { readEnvList } from "../basics/env-list";
import { Queue } from "../basics/queue";
import type { ReachableNode } from "../decide/backups/plan-restore";
import { ACCEPT_DEGRADED_ENV } from "../model/checks/health";
import { labelSelinux, relabelBinaries } from "../stages/files/label-selinux";
import { checkDropIns, dropInsOfInstall, listUnmanagedDropIns } from "../stages/files/drop-ins";
import { checkFiles, writeManagedFiles } from "../stages/files/managed-files";
import { stageBootstrapBinary } from "../stages/files/stage-binary";
import { setFileOwners } from "../stages/files/sync-configuration";
import { writeConfiguration } from "../stages/files/write-configuration";
import { waitForProcesses } from "../stages/health/processes";
import { type HostContext, runsWorkloads } from "../stages/operation";
import { deleteStaleObjects, waitForApiAddress, waitForRestoredController } from "../stages/restore/cluster";
import {
    checkArchivedFiles,
    installRestoredService,
    moveEtcdDataAside,
    chownArchivedFiles,
    uploadArchivedFiles,
    recordRestore,
    restoredFlagsOf,
    markRestoreComplete,
    unpackBackup,
} from "../stages/restore/hosts";
import { installRestoreBinary } from "../stages/restore/binary";
import { verifySecretsReadable } from "../stages/restore/keys";
import { recordLostHosts } from "../stages/restore/record-lost-hosts";
import { verifyWorkerPods } from "../stages/restore/pods";
import type { RestoreContext } from "../stages/restore/restore-context";
import {
    checkWorkerDropIns,
    deleteWorkerNode,
    planRedirect,
    redirectWorker,
    stageWorkerDowngrade,
} from "../stages/restore/workers";
import { writeInitialEnvironment } from "../stages/service/environment";
import { startService } from "../stages/service/install-service";
import { cleanFolders, resetHost, stopService } from "../stages/service/reset-host";
import { commandDeadline } from "../stages/timing";
import { runBeforeAddAndRecheck } from "./before-add";
import { around, concurrently, runOn, pipeline, step, type Steps } from "./pipeline";

const PARALLEL_WORKERS = 20;

/**
 * Stops and resets a surviving controller of the old cluster, so that it cannot run alongside the restored one. Its
 * etcd data and keys are first saved outside the data directory.
 */
export const fenceController = pipeline((_: HostContext) => [stopService, moveEtcdDataAside, resetHost, cleanFolders]);

export const checkRestoreFiles = pipeline((_: RestoreContext) => [checkFiles, checkArchivedFiles]);

export const checkRestoreDropIns = pipeline((context: RestoreContext) =>
    step(checkDropIns, {
        ...dropInsOfInstall(context, context.plan.version),
        flags: restoredFlagsOf(context),
        existingPaths: listUnmanagedDropIns(context),
    }),
);

/** Runs the checks of `restoreWorkers` on all workers, and changes nothing. */
export const checkRestoreWorkers = pipeline(
    (restoration: RestoreContext, hostContextFor: (node: ReachableNode) => HostContext) => {
        const inQueue = newConcurrencyLimiter();
        const checks: Steps<HostContext> = [
            step(checkWorkerDropIns, restoration),
            async (worker) => {
                await planRedirect(worker, restoration, commandDeadline());
            },
        ];
        return concurrently(
            ...restoration.plan.workers.map((node) =>
                runOn(hostContextFor(node), around<HostContext>(inQueue, checks)),
            ),
        );
    },
);

/**
 * Copies files and the k0s binary to the target. Unless the target itself must be fenced, this runs before any
 * controller is fenced, so that a missing file fails the restore early.
 */
export const prepareRestoreTarget = pipeline((context: RestoreContext) => [
    checkRestoreFiles,
    checkRestoreDropIns,
    step(runBeforeAddAndRecheck, {
        k0s: { version: context.plan.version, flags: restoredFlagsOf(context) },
        listReplacedPaths: () => Object.keys(context.inputs.files),
        // `checkRestoreDropIns` skips the drop-ins that an earlier installation created.
        hasUncheckedDropIns: true,
    }),
    recordRestore,
    writeManagedFiles,
    // Move the k0s binary into place if it is already staged on the host. Otherwise the next step fetches it.
    step(installRestoreBinary, context.plan.version),
    step(stageBootstrapBinary, context.plan.version),
]);

/**
 * Restores the backup as a single-controller cluster, or resumes an interrupted restore. All other controllers must be
 * fenced (see `fenceController`) or permanently gone.
 */
export const restoreController = pipeline((restoration: RestoreContext) => [
    restoration.hostFacts.units.controller && stopService,
    writeConfiguration,
    // Any `progress` other than "none" means that an earlier run has already unpacked the backup.
    restoration.plan.progress === "none" && unpackBackup,
    uploadArchivedFiles,
    labelSelinux,
    writeInitialEnvironment,
    // Start without a kubelet (`false`), because it could take over a stale Node from the backup. The kubelet is
    // enabled once the stale Nodes are deleted.
    step(installRestoredService, { withKubelet: false }),
    // In a join, these lists name what was copied from an existing controller. A restore has no such controller.
    step(setFileOwners, { files: [], directories: [], ownerlessPaths: [] }),
    chownArchivedFiles,
    startService,
    verifySecretsReadable,
    deleteStaleObjects,
    waitForApiAddress,
    runsWorkloads(restoration) && [stopService, step(installRestoredService, { withKubelet: true }), startService],
    waitForRestoredController,
    runOn({ ...restoration, acceptedDegradedNodes: readEnvList(ACCEPT_DEGRADED_ENV) }, waitForProcesses),
    markRestoreComplete,
    // Lost hosts are those that the user has declared permanently gone.
    step(recordLostHosts, restoration.plan.lostHosts.flat()),
]);

/**
 * Handles the plan's three groups of workers. A worker that fails does not stop the others.
 * - `workers` are pointed at the restored controller. Those that are also in `downgradedWorkers` get the backup's k0s
 *   version.
 * - `resetWorkers` run a minor version that does not fit the restored cluster. They are reset, and their Nodes are
 *   deleted. The next `pulumi up` joins them again.
 * - `blankWorkers` have no k0s installed. Their Nodes are deleted.
 */
export const restoreWorkers = pipeline(
    (restoration: RestoreContext, hostContextFor: (node: ReachableNode) => HostContext) => {
        const { workers, downgradedWorkers, resetWorkers, blankWorkers } = restoration.plan;
        // Verification has its own queue, so that it cannot block redirects: a worker's pods may depend on another
        // worker that is not redirected yet.
        const inChangeQueue = newConcurrencyLimiter();
        const inVerifyQueue = newConcurrencyLimiter();
        const changeStepsFor = (node: ReachableNode): Steps<HostContext> =>
            workers.includes(node)
                ? [
                      step(checkWorkerDropIns, restoration),
                      downgradedWorkers.includes(node) && step(stageWorkerDowngrade, restoration),
                      step(redirectWorker, restoration),
                      downgradedWorkers.includes(node) && relabelBinaries,
                  ]
                : [
                      resetWorkers.includes(node) && [stopService, resetHost, cleanFolders],
                      step(deleteWorkerNode, node, restoration),
                  ];
        const recordLostHostsStep = step(recordLostHosts, restoration.plan.lostHosts.flat());
        const allWorkers = [...workers, ...resetWorkers, ...blankWorkers];
        const restoreWorker = (node: ReachableNode): Steps<unknown> =>
            runOn(hostContextFor(node), [
                around<HostContext>(inChangeQueue, [recordLostHostsStep, changeStepsFor(node)]),
                workers.includes(node) && around<HostContext>(inVerifyQueue, step(verifyWorkerPods, restoration)),
            ]);
        return concurrently(...allWorkers.map(restoreWorker));
    },
);

/** Returns a wrapper for `around` that lets at most `PARALLEL_WORKERS` workers run the wrapped steps at once. */
function newConcurrencyLimiter(): (_: unknown, run: () => Promise<void>) => Promise<void> {
    const queue = new Queue(PARALLEL_WORKERS);
    return (_, run) => queue.run(run);
}
