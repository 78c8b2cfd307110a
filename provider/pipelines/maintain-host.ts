import { runMaintenanceCommands } from "../stages/maintenance/commands";
import { checkCordon, probeAgain, readNodesAgain } from "../stages/maintenance/fresh-facts";
import { decideReboot, rebootHost, waitForBoot } from "../stages/maintenance/reboot";
import { waitForKubelet } from "../stages/node/wait-for-kubelet";
import type { HostOperation } from "../stages/operation";
import { lengthenLock } from "../stages/prove-lock";
import { JOIN_LEASE_SECONDS } from "../stages/timing";
import { drain } from "./drain";
import { pipeline, Result, type Steps } from "./pipeline";
import { verifyRestarted, waitForRestarted } from "./restart";
import { prepareToStop } from "./switch-version";

/** Runs the user's `maintenance.commands` on the host, for example to patch the OS (safety.md 34). */
export const patchHost = pipeline((_: HostOperation) => [
    // A package upgrade may restart k0s or the network.
    prepareToStop,
    extendLock,
    runMaintenanceCommands,
    probeAgain,
]);

/** If a reboot is due, runs `first` and reboots the host. */
export const rebootIfDue = pipeline(({ inputs }: HostOperation, first: Steps<HostOperation>) => {
    const isDue = new Result(true);
    const reboot = [first, prepareToStop, extendLock, rebootHost, waitForBoot, probeAgain];
    return [
        inputs.maintenance?.reboot === "if-required" && isDue.from(decideReboot),
        pipeline<HostOperation>(() => isDue.value && reboot),
    ];
});

/** Drains again if another tool has uncordoned the Node while the maintenance commands were running. */
export const drainIfUncordoned = pipeline((_: HostOperation) => {
    const isUncordoned = new Result(false);
    return [isUncordoned.from(checkCordon), pipeline<HostOperation>(() => isUncordoned.value && drain)];
});

/**
 * Waits for k0s and the kubelet. If the Node was deleted and registered again during the maintenance, runs `onNewNode`
 * to restore its annotations and its cordon.
 */
export const waitForHost = pipeline(({ kind }: HostOperation, onNewNode: Steps<HostOperation>) => {
    const isNew = new Result(false);
    return [
        waitForRestarted,
        verifyRestarted,
        kind === "controller" && waitForKubelet,
        isNew.from(readNodesAgain),
        pipeline<HostOperation>(() => isNew.value && onNewNode),
    ];
});

/**
 * Extends the lock's Lease in advance. With one or two controllers, the API is unavailable while this host is down, so
 * the Lease cannot be renewed.
 */
async function extendLock(operation: HostOperation): Promise<void> {
    const { kind, clusterFacts, inputs } = operation;
    const { timeout = 0, rebootTimeout = 0 } = inputs.maintenance ?? {};
    if (kind === "controller" && clusterFacts.members.length <= 2)
        await lengthenLock(operation, Math.ceil(JOIN_LEASE_SECONDS + Math.max(timeout, rebootTimeout)));
}
