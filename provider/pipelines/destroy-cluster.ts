import { requireUnchangedMembership } from "../stages/checks/recheck-membership";
import { runBeforeRemove } from "../stages/hooks";
import { backUpBefore } from "../stages/membership/backup";
import { removeEtcdMaintenance } from "../stages/membership/etcd-maintenance";
import type { HostOperation, HostContext } from "../stages/operation";
import { buildOperationRecord, recordRemoval } from "../stages/record-operation";
import { stopLastController, stopService } from "../stages/service/reset-host";
import { requireResettable } from "../stages/service/reset-scope";
import { removeK0sFromHost } from "./remove-worker";
import { runOn, pipeline, step } from "./pipeline";

/**
 * Removes the last controller, which destroys the cluster (safety.md 24). The steps run in the listed order. They
 * access the cluster through the controller that is being removed, so no API is available after `stopLastController`.
 * `onDestroyed` is called once the cluster is down and only the host remains to be reset.
 */
export const removeLastController = pipeline((operation: HostOperation, onDestroyed: () => void) => [
    // The last controller may hold the only encryption key for the backups, so its reset must preserve that key.
    runOn({ ...operation, isLastController: true }, requireResettable),
    runBeforeRemove,
    step(backUpBefore, "destroy"),
    step(requireUnchangedMembership, "removing the last controller"),
    // Record on the host that this removal ends the cluster. If a retried delete finds the record and a stopped k0s, it
    // knows that the cluster is destroyed, and only resets the host.
    step(recordRemoval, operation, {
        ...buildOperationRecord(operation, "remove", operation.cluster.helperControllerFacts.memberId),
        endsCluster: true,
    }),
    stopLastController,
    // The lock is a Lease in the destroyed cluster. Stop renewing the Lease, and do not try to release it.
    () => operation.heldLock.abandon(),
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
    // Removes the systemd units that the provider installed for etcd maintenance.
    removeEtcdMaintenance,
    step(removeK0sFromHost, { hostCleanup: "reset" }),
]);
