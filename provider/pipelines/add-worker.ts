import { uncordonNode } from "../effects/cordon";
import { requirePodTraffic } from "../stages/health/cut-off-worker";
import { runAfterStart } from "../stages/hooks";
import { deleteStaleNode } from "../stages/node/delete-node";
import { writeInitialEnvironment } from "../stages/service/environment";
import { installService, startService, withJoinToken } from "../stages/service/install-service";
import { markJoined } from "../stages/node/mark-node";
import { requireLockHeld } from "../stages/hold-lock";
import { recordJoin } from "../stages/record-operation";
import { warnOfMissingFlagFiles } from "../stages/files/files-in-use";
import { writeManagedFiles } from "../stages/files/managed-files";
import { syncProfileFiles } from "../stages/files/profile-files";
import { installJoinBinary } from "../stages/files/stage-binary";
import { waitForJoiningNode, waitForResumedNode } from "../stages/node/wait-for-node";
import { prepareJoiningHost, runJoinChecks } from "./join-checks";
import { labelSelinux } from "../stages/files/label-selinux";
import { syncRegistry } from "../stages/mke/sync-registry";
import { finishHostSetup } from "./finish-host-setup";
import { registerWithMke } from "./mke";
import type { HostOperation } from "../stages/operation";
import { around, pipeline, step } from "./pipeline";
import { registerLostNode } from "./register-again";
import { recordBeforeJoin } from "../stages/workloads/pre-join";
import { awaitWorkloadsAfterJoin } from "../stages/workloads/recovery";

/** Joins one blank host as a worker (MKE 4 "Add nodes", "Worker node addition"). No controller is changed. */
export const addWorker = pipeline<HostOperation>(() => [
    step(runJoinChecks, { controllers: [] }),
    prepareJoiningHost,
    recordJoin,
    deleteStaleNode,
    recordBeforeJoin,
    writeManagedFiles,
    syncProfileFiles,
    syncRegistry,
    warnOfMissingFlagFiles,
    installJoinBinary,
    labelSelinux,
    writeInitialEnvironment,
    around(withJoinToken, [installService, startService, waitForJoiningNode]),
    finishJoin,
]);

/** Resumes a join that was interrupted after the service was installed. From there k0s completes it by itself. */
export const resumeWorkerJoin = pipeline<HostOperation>(() => [
    startService,
    registerLostNode,
    waitForResumedNode,
    finishJoin,
]);

const finishJoin = pipeline<HostOperation>(() => [
    requirePodTraffic,
    requireLockHeld,
    uncordonNode,
    finishHostSetup(step(registerWithMke, { membershipChanged: false }), runAfterStart),
    awaitWorkloadsAfterJoin,
    requireLockHeld,
    markJoined,
]);
