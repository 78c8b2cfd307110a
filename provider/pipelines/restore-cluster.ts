import { Queue } from "../basics/queue";
import type { ProbedNode } from "../decide/plans/plan-restore";
import { labelSelinux, relabelSelinux } from "../stages/files/label-selinux";
import { checkFiles, putFiles } from "../stages/files/program-files";
import { stageFirstBinary } from "../stages/files/stage-binary";
import { setFileOwners } from "../stages/files/sync-configuration";
import { writeConfiguration } from "../stages/files/write-configuration";
import { runBeforeAdd } from "../stages/hooks";
import { type Machine, runsWorkloads } from "../stages/operation";
import { deleteStaleObjects, waitForApiAddress, waitForRestored } from "../stages/restore/cluster";
import {
    checkArchivedFiles,
    installRestored,
    keepEtcdData,
    ownArchivedFiles,
    putArchivedFiles,
    recordRestore,
    releaseHost,
    unpackBackup,
} from "../stages/restore/hosts";
import { takeStagedBinary } from "../stages/restore/binary";
import { readSecrets } from "../stages/restore/keys";
import { recordLostHosts } from "../stages/restore/record-lost";
import { verifyWorkerPods } from "../stages/restore/pods";
import type { Restoration } from "../stages/restore/restoration";
import { deleteWorkerNode, redirectWorker, stageRevert } from "../stages/restore/workers";
import { writeInitialEnvironment } from "../stages/service/environment";
import { startService } from "../stages/service/install-service";
import { cleanFolders, resetHost, stopService } from "../stages/service/reset-host";
import { around, concurrently, on, pipeline, step, type Steps } from "./pipeline";

const PARALLEL_WORKERS = 20;

/**
 * Stops and resets a surviving controller of the old cluster. Its etcd data and keys are first saved outside the data
 * directory.
 */
export const fenceController = pipeline((_: Machine) => [stopService, keepEtcdData, resetHost, cleanFolders]);

export const checkTarget = pipeline((_: Restoration) => [checkFiles, checkArchivedFiles]);

/**
 * Copies files and the k0s binary to the target, the host that receives the backup. If the target is blank, this runs
 * before any controller is fenced, so that a missing file fails the restore early.
 */
export const prepareTarget = pipeline(({ plan }: Restoration) => [
    checkTarget,
    runBeforeAdd,
    recordRestore,
    putFiles,
    step(takeStagedBinary, plan.version),
    step(stageFirstBinary, plan.version),
]);

/**
 * Restores the backup as a single-controller cluster, or resumes an interrupted restore. All other controllers must be
 * fenced (see `fenceController`) or permanently gone.
 */
export const restoreController = pipeline((restoration: Restoration) => [
    restoration.hostFacts.units.controller && stopService,
    writeConfiguration,
    restoration.plan.progress === "none" && unpackBackup,
    putArchivedFiles,
    labelSelinux,
    writeInitialEnvironment,
    // Start without a kubelet (`false`), because it could take over a stale Node from the backup. The kubelet is
    // enabled once the stale Nodes are deleted.
    step(installRestored, false),
    step(setFileOwners, { files: [], directories: [], orphans: [] }),
    ownArchivedFiles,
    startService,
    readSecrets,
    deleteStaleObjects,
    waitForApiAddress,
    runsWorkloads(restoration) && [stopService, step(installRestored, true), startService],
    waitForRestored,
    releaseHost,
    step(recordLostHosts, restoration.plan.lost.flat()),
]);

/**
 * Points each worker at the restored controller, or removes it if the plan requires that. A worker that fails does not
 * stop the others.
 */
export const restoreWorkers = pipeline((restoration: Restoration, machineFor: (node: ProbedNode) => Machine) => {
    const { workers, revertedWorkers, resetWorkers, blankWorkers } = restoration.plan;
    // Verification has its own queue, so that it cannot block redirects: a worker's pods may depend on another worker
    // that is not redirected yet.
    const [changing, verifying] = [newQueue(), newQueue()];
    const stepsFor = (node: ProbedNode): Steps<Machine> =>
        workers.includes(node)
            ? [
                  revertedWorkers.includes(node) && step(stageRevert, restoration),
                  step(redirectWorker, restoration),
                  revertedWorkers.includes(node) && relabelSelinux,
              ]
            : [
                  resetWorkers.includes(node) && [stopService, resetHost, cleanFolders],
                  step(deleteWorkerNode, node, restoration),
              ];
    const record = step(recordLostHosts, restoration.plan.lost.flat());
    const all = [...workers, ...resetWorkers, ...blankWorkers];
    const branch = (node: ProbedNode): Steps<unknown> =>
        on(machineFor(node), [
            around<Machine>(changing, [record, stepsFor(node)]),
            workers.includes(node) && around<Machine>(verifying, step(verifyWorkerPods, restoration)),
        ]);
    return concurrently(...all.map(branch));
});

function newQueue(): (_: unknown, run: () => Promise<void>) => Promise<void> {
    const queue = new Queue(PARALLEL_WORKERS);
    return (_, run) => queue.run(run);
}
