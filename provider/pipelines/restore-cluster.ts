import { Queue } from "../basics/queue";
import type { ProbedNode } from "../decide/plans/plan-restore";
import { labelSelinux, relabelSelinux } from "../stages/files/label-selinux";
import { checkFiles, writeManagedFiles } from "../stages/files/managed-files";
import { stageBootstrapBinary } from "../stages/files/stage-binary";
import { setFileOwners } from "../stages/files/sync-configuration";
import { writeConfiguration } from "../stages/files/write-configuration";
import { runBeforeAdd } from "../stages/hooks";
import { type HostContext, runsWorkloads } from "../stages/operation";
import { deleteStaleObjects, waitForApiAddress, waitForRestoredController } from "../stages/restore/cluster";
import {
    checkArchivedFiles,
    installRestoredService,
    moveEtcdDataAside,
    chownArchivedFiles,
    uploadArchivedFiles,
    recordRestore,
    markRestoreComplete,
    unpackBackup,
} from "../stages/restore/hosts";
import { installRestoreBinary } from "../stages/restore/binary";
import { verifySecretsReadable } from "../stages/restore/keys";
import { recordLostHosts } from "../stages/restore/record-lost-hosts";
import { verifyWorkerPods } from "../stages/restore/pods";
import type { RestoreContext } from "../stages/restore/restore-context";
import { deleteWorkerNode, redirectWorker, stageWorkerDowngrade } from "../stages/restore/workers";
import { writeInitialEnvironment } from "../stages/service/environment";
import { startService } from "../stages/service/install-service";
import { cleanFolders, resetHost, stopService } from "../stages/service/reset-host";
import { around, concurrently, runOn, pipeline, step, type Steps } from "./pipeline";

const PARALLEL_WORKERS = 20;

/**
 * Stops and resets a surviving controller of the old cluster, so that it cannot run alongside the restored one. Its
 * etcd data and keys are first saved outside the data directory.
 */
export const fenceController = pipeline((_: HostContext) => [stopService, moveEtcdDataAside, resetHost, cleanFolders]);

export const checkRestoreTarget = pipeline((_: RestoreContext) => [checkFiles, checkArchivedFiles]);

/**
 * Copies files and the k0s binary to the target, the host that receives the backup. If the target is blank, this runs
 * before any controller is fenced, so that a missing file fails the restore early.
 */
export const prepareRestoreTarget = pipeline(({ plan }: RestoreContext) => [
    checkRestoreTarget,
    runBeforeAdd,
    recordRestore,
    writeManagedFiles,
    step(installRestoreBinary, plan.version),
    step(stageBootstrapBinary, plan.version),
]);

/**
 * Restores the backup as a single-controller cluster, or resumes an interrupted restore. All other controllers must be
 * fenced (see `fenceController`) or permanently gone.
 */
export const restoreController = pipeline((restoration: RestoreContext) => [
    restoration.hostFacts.units.controller && stopService,
    writeConfiguration,
    restoration.plan.progress === "none" && unpackBackup,
    uploadArchivedFiles,
    labelSelinux,
    writeInitialEnvironment,
    // Start without a kubelet (`false`), because it could take over a stale Node from the backup. The kubelet is
    // enabled once the stale Nodes are deleted.
    step(installRestoredService, false),
    step(setFileOwners, { files: [], directories: [], orphans: [] }),
    chownArchivedFiles,
    startService,
    verifySecretsReadable,
    deleteStaleObjects,
    waitForApiAddress,
    runsWorkloads(restoration) && [stopService, step(installRestoredService, true), startService],
    waitForRestoredController,
    markRestoreComplete,
    // Lost hosts are those that the user has declared permanently gone.
    step(recordLostHosts, restoration.plan.lostHosts.flat()),
]);

/**
 * Points each worker at the restored controller, or removes it if the plan requires that. A worker that fails does not
 * stop the others.
 */
export const restoreWorkers = pipeline((restoration: RestoreContext, machineFor: (node: ProbedNode) => HostContext) => {
    const { workers, downgradedWorkers, resetWorkers, blankWorkers } = restoration.plan;
    // Verification has its own queue, so that it cannot block redirects: a worker's pods may depend on another worker
    // that is not redirected yet.
    const [inChangeQueue, inVerifyQueue] = [newConcurrencyLimiter(), newConcurrencyLimiter()];
    const changeStepsFor = (node: ProbedNode): Steps<HostContext> =>
        workers.includes(node)
            ? [
                  downgradedWorkers.includes(node) && step(stageWorkerDowngrade, restoration),
                  step(redirectWorker, restoration),
                  downgradedWorkers.includes(node) && relabelSelinux,
              ]
            : [
                  resetWorkers.includes(node) && [stopService, resetHost, cleanFolders],
                  step(deleteWorkerNode, node, restoration),
              ];
    const recordLostHostsStep = step(recordLostHosts, restoration.plan.lostHosts.flat());
    const allWorkers = [...workers, ...resetWorkers, ...blankWorkers];
    const restoreWorker = (node: ProbedNode): Steps<unknown> =>
        runOn(machineFor(node), [
            around<HostContext>(inChangeQueue, [recordLostHostsStep, changeStepsFor(node)]),
            workers.includes(node) && around<HostContext>(inVerifyQueue, step(verifyWorkerPods, restoration)),
        ]);
    return concurrently(...allWorkers.map(restoreWorker));
});

function newConcurrencyLimiter(): (_: unknown, run: () => Promise<void>) => Promise<void> {
    const queue = new Queue(PARALLEL_WORKERS);
    return (_, run) => queue.run(run);
}
