/**
 * The steps of a host maintenance: run the user's commands, reboot, and wait for the node to come back.
 *
 * A `pipeline` runs the listed steps in order and skips `false`. `result.captureFrom(fn)` is a step that stores what
 * `fn` returns in `result.value`. A nested `pipeline` is built only when it is reached, so it can read that value.
 */
import { runMaintenanceCommands } from "../stages/maintenance/commands";
import { detectUncordon, refreshHostFacts, refreshNodes } from "../stages/maintenance/refresh-facts";
import { decideReboot, rebootHost, waitForBoot } from "../stages/maintenance/reboot";
import { waitForKubelet } from "../stages/node/wait-for-kubelet";
import type { HostOperation } from "../stages/operation";
import { extendLockLease } from "../stages/hold-lock";
import { LONG_LEASE_SECONDS } from "../stages/timing";
import { findPackageUpgrade, versionsBeforeStop } from "../stages/service/require-startable";
import { permitMixedVersions } from "../stages/upgrade/progress";
import { drainForUpdate } from "./drain";
import { pipeline, StepResult, step, type Steps } from "./pipeline";
import { verifyAfterRestart, waitForK0sAfterRestart } from "./restart";
import { prepareToStop } from "./switch-version";

/** Runs the user's `maintenance.commands` on the host, for example to patch the OS (safety.md 34). */
export const patchHost = pipeline((operation: HostOperation) => [
    // A package upgrade may restart k0s or the network.
    prepareToStop,
    extendLockForApiOutage,
    runMaintenanceCommands,
    refreshHostFacts,
    step(recordPackageUpgrade, versionsBeforeStop(operation)),
]);

/** Without the record of an upgrade, the first controller's new version would block the maintenance of the others. */
async function recordPackageUpgrade(operation: HostOperation, knownVersions: readonly string[]): Promise<void> {
    const version = findPackageUpgrade(operation, knownVersions);
    if (version === undefined) return;
    operation.log.warn(`the maintenance commands have installed k0s ${version}, which runs from the next start on`);
    if (operation.kind === "controller" && operation.clusterFacts.members.length > 1)
        await permitMixedVersions(operation, version);
}

/** If a reboot is due, runs `beforeReboot` and reboots the host. */
export const rebootIfDue = pipeline(({ inputs }: HostOperation, beforeReboot: Steps<HostOperation>) => {
    const isDue = new StepResult(true);
    const rebootSteps = [
        beforeReboot,
        prepareToStop,
        extendLockForApiOutage,
        rebootHost,
        waitForBoot,
        refreshHostFacts,
    ];
    return [
        inputs.maintenance?.reboot === "if-required" && isDue.captureFrom(decideReboot),
        pipeline<HostOperation>(() => isDue.value && rebootSteps),
    ];
});

/** Drains again if another tool has uncordoned the Node while the maintenance commands were running. */
export const drainIfUncordoned = pipeline((_: HostOperation) => {
    const isUncordoned = new StepResult(false);
    return [
        isUncordoned.captureFrom(detectUncordon),
        pipeline<HostOperation>(() => isUncordoned.value && drainForUpdate),
    ];
});

/**
 * Waits for k0s and the kubelet. If the Node was deleted and registered again during the maintenance, runs `onNewNode`
 * to restore its annotations and its cordon.
 */
export const waitForHost = pipeline(({ kind }: HostOperation, onNewNode: Steps<HostOperation>) => {
    const isNewNode = new StepResult(false);
    return [
        waitForK0sAfterRestart,
        verifyAfterRestart,
        kind === "controller" && waitForKubelet,
        isNewNode.captureFrom(refreshNodes),
        pipeline<HostOperation>(() => isNewNode.value && onNewNode),
    ];
});

/**
 * Extends the lock's Lease in advance. With one or two controllers, the API is unavailable while this host is down, so
 * the Lease cannot be renewed.
 */
async function extendLockForApiOutage(operation: HostOperation): Promise<void> {
    const { kind, clusterFacts, inputs } = operation;
    const { timeout = 0, rebootTimeout = 0 } = inputs.maintenance ?? {};
    if (kind === "controller" && clusterFacts.members.length <= 2)
        await extendLockLease(operation, Math.ceil(LONG_LEASE_SECONDS + Math.max(timeout, rebootTimeout)));
}
