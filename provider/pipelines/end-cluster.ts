import { proveUnchanged } from "../stages/checks/baseline";
import { runBeforeRemove } from "../stages/hooks";
import { backUpBefore } from "../stages/membership/backup";
import { removeEtcdMaintenance } from "../stages/membership/etcd-maintenance";
import type { HostOperation, Machine } from "../stages/operation";
import { recordOf, recordRemoval } from "../stages/record-operation";
import { stopLastController, stopService } from "../stages/service/reset-host";
import { requireResettable } from "../stages/service/reset-scope";
import { resetMachine } from "./remove-worker";

/**
 * Removes the last controller, and with it the cluster. It has no survivor to help, so it is asked itself (safety.md 24). `ended`:
 * called as soon as the cluster is no more; what is left is on the machine.
 */
export async function endCluster(host: HostOperation, ended: () => void): Promise<void> {
    await requireResettable(host, true);
    await runBeforeRemove(host);
    await backUpBefore(host, "remove");
    await proveUnchanged(host, "removing the last controller");
    await recordEnd(host);
    await stopLastController(host);
    host.held.forget();
    ended();
    await resetRest(host);
}

/** Resets a machine of a cluster that has ended: nobody is left to be asked, nor to hold a lock. */
export async function resetAfterEnd(machine: Machine): Promise<void> {
    machine.log.line("its cluster has ended: only the machine is reset");
    await requireResettable(machine);
    await runBeforeRemove(machine);
    await stopService(machine);
    await resetRest(machine);
}

async function resetRest(machine: Machine): Promise<void> {
    await removeEtcdMaintenance(machine);
    await resetMachine(machine, { machine: "reset" });
}

/** From here on a stopped k0s on this machine means that the cluster has ended, and the next `delete` only resets it. */
function recordEnd(host: HostOperation): Promise<void> {
    const record = recordOf(host, "remove", host.cluster.helperFacts.memberId);
    return recordRemoval(host, host, { ...record, endsCluster: true });
}
