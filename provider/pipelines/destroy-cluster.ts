import { requireUnchangedMembership } from "../stages/checks/recheck-membership";
import { runBeforeRemove } from "../stages/hooks";
import { backUpBefore } from "../stages/membership/backup";
import { removeEtcdMaintenance } from "../stages/membership/etcd-maintenance";
import type { HostOperation, HostContext } from "../stages/operation";
import { buildOperationRecord, recordRemoval } from "../stages/record-operation";
import { stopLastController, stopService } from "../stages/service/reset-host";
import { requireResettable } from "../stages/service/reset-scope";
import { resetMachine } from "./remove-worker";
import { runOn, pipeline, step } from "./pipeline";

/**
 * Removes the last controller, which destroys the cluster (safety.md 24). The cluster is accessed through this
 * controller itself. `onDestroyed` is called once the cluster is down and only the host remains to be reset.
 */
export const removeLastController = pipeline((host: HostOperation, onDestroyed: () => void) => [
    runOn({ ...host, isLastController: true }, requireResettable),
    runBeforeRemove,
    step(backUpBefore, "destroy"),
    step(requireUnchangedMembership, "removing the last controller"),
    // Once this record is written, a stopped k0s on this host means that the cluster is destroyed. A retried delete
    // then only resets the host.
    step(recordRemoval, host, {
        ...buildOperationRecord(host, "remove", host.cluster.helperFacts.memberId),
        endsCluster: true,
    }),
    stopLastController,
    () => host.heldLock.abandon(),
    onDestroyed,
    resetStoppedHost,
]);

/** Resets a host of a destroyed cluster. There is no API to query and no lock to hold. */
export const resetAfterClusterDestroy = pipeline(({ log }: HostContext) => [
    () => log.line("its cluster was destroyed: resetting the host only"),
    requireResettable,
    runBeforeRemove,
    stopService,
    resetStoppedHost,
]);

const resetStoppedHost = pipeline<HostContext>(() => [
    removeEtcdMaintenance,
    step(resetMachine, { hostCleanup: "reset" }),
]);
