import { isDisruptive } from "../decide/plans/plan-maintenance";
import type { Maintenance } from "../model/maintenance";
import { runMaintenanceCommands, runVerification } from "../stages/maintenance/commands";
import { completeMaintenance, noteCommandsDone } from "../stages/maintenance/progress";
import { decideReboot, rebootHost, waitForBoot } from "../stages/maintenance/reboot";
import { noteFailingPods } from "../stages/node/failing-before";
import { liftOwnCordon } from "../stages/node/drain-node";
import { waitForKubelet } from "../stages/node/wait-for-kubelet";
import { waitForNode } from "../stages/node/wait-for-node";
import type { HostOperation } from "../stages/operation";
import { stretchLock } from "../stages/prove-lock";
import { commandDeadline, JOIN_LEASE_SECONDS } from "../stages/timing";
import { pipeline, Result, step } from "./pipeline";
import { verifyRestarted, waitForRestarted } from "./restart";
import { prepareToStop } from "./switch-version";

/** Runs the commands on a drained node, reboots it if that is due, and proves its health (safety.md 34). */
export const maintainHost = pipeline(({ inputs, kind }: HostOperation, maintenance: Maintenance) => {
    const { reboot = "never" } = inputs.maintenance ?? {};
    const mayReboot = isDisruptive(maintenance) && reboot !== "never";
    const reboots = new Result(mayReboot);
    return [
        maintenance.from === "commands" && [
            noteFailingPods,
            // A package upgrade may restart k0s or the network.
            prepareToStop,
            extendLock,
            runMaintenanceCommands,
            (operation: HostOperation) => noteCommandsDone(operation, commandDeadline()),
        ],
        mayReboot && reboot === "if-required" && reboots.from(decideReboot),
        step(rebootIf, reboots),
        waitForRestarted,
        verifyRestarted,
        kind === "controller" && waitForKubelet,
        waitForNode,
    ];
});

const rebootIf = pipeline(
    (_: HostOperation, isDue: boolean) => isDue && [prepareToStop, extendLock, rebootHost, waitForBoot],
);

/** With one or two controllers, there is no API through which to renew the lock while this one is down. */
async function extendLock(operation: HostOperation): Promise<void> {
    const { kind, clusterFacts, inputs } = operation;
    const { timeout = 0, rebootTimeout = 0 } = inputs.maintenance ?? {};
    if (kind === "controller" && clusterFacts.members.length <= 2)
        await stretchLock(operation, Math.ceil(JOIN_LEASE_SECONDS + Math.max(timeout, rebootTimeout)));
}

/** The verification follows the uncordon, because it may wait for pods on this node. */
export const finishMaintenance = pipeline((_: HostOperation, maintenance: Maintenance) => [
    liftOwnCordon,
    maintenance.from !== "release" && runVerification,
    step(completeMaintenance, maintenance),
]);
