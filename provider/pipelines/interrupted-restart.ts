/** The steps that one node's update runs on another node, whose interrupted restart blocks that update. */
import { differingNames, settingsOf } from "../decide/host/applied-inputs";
import { findFailingProcesses } from "../decide/host/processes";
import { ownershipMarkerOf } from "../decide/state/identity";
import { settingsWithVariables } from "../decide/tasks/changes";
import { RECONFIGURE } from "../model/host";
import { waitForBalancerRotation } from "../stages/checks/load-balancer-rotation";
import { takeBaseline } from "../stages/health/baseline";
import { extendLockLease } from "../stages/hold-lock";
import { runAfterStart } from "../stages/hooks";
import { waitForKubelet } from "../stages/node/wait-for-kubelet";
import { waitForPendingChecks } from "../stages/node/wait-for-node";
import type { HostOperation } from "../stages/operation";
import { compareSettings } from "../stages/service/dry-run-reconfigure";
import { requireRestartable } from "../stages/service/reconfigure-service";
import { pipeline, step } from "./pipeline";
import { restoreSettings } from "./reconfigure-node";
import { waitForNodeAndProcesses } from "./restart";

/** Checks a node against the health that an interrupted run recorded before it restarted that node. */
export const verifyInterruptedRestart = pipeline((_: HostOperation) => [
    [step(takeBaseline, { isUpgrade: false }), rollBackInterruptedRestart, waitForKubelet, waitForNodeAndProcesses],
    [runAfterStart, step(waitForPendingChecks, { followsHook: true }), waitForBalancerRotation],
]);

/**
 * Performs the rollback that a killed run did not reach, for a controller that is down and so blocks the others. The
 * program must have returned to the last settings that worked on the host.
 */
async function rollBackInterruptedRestart(failed: HostOperation): Promise<void> {
    const { hostFacts, kind, inputs, log } = failed;
    // An adopted node has no record of applied settings until its first change.
    const { operation: record, applied = { installFlags: [], taints: [] } } = ownershipMarkerOf(hostFacts) ?? {};
    if (kind !== "controller" || record?.kind !== RECONFIGURE || record.restart !== true) return;
    if (hostFacts.status.state === "responding" && findFailingProcesses(hostFacts).length === 0) return;
    const operation = { ...failed, inputs: { ...inputs, taints: applied.taints } };
    if (differingNames(applied, settingsOf(operation.inputs)).length > 0) return;
    const plan = await compareSettings(operation, settingsWithVariables(operation.inputs));
    if (plan === undefined || plan.rollbackFiles.length === 0) return;
    await requireRestartable(operation);
    await extendLockLease(operation);
    log.warn(
        `${operation.nodeName} has failed since an interrupted restart. ${await restoreSettings(operation, plan, "starting")}`,
    );
}
