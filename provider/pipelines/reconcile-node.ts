/**
 * Adopts or repairs a node that is already installed on its host. Never resets or removes the node (safety.md 13).
 *
 * The planned `action` specifies what the node needs before it is adopted:
 * - "adopt": nothing.
 * - "wait-ready": time for the Node to become Ready by itself.
 * - "start": a start of the stopped k0s service.
 * - "restart": a restart of k0s, so that the kubelet registers the missing Node.
 */
import { planStartRepair } from "../decide/repair/repair-next-start";
import { ownershipMarkerOf } from "../decide/identity/identity";
import type { RepairKind, RepairAction } from "../decide/tables/repair-actions";
import { settleEffects } from "../effects";
import { findMemberByAddress } from "../model/addresses";
import { memberIdToHex } from "../model/cluster";
import { takeBaseline } from "../stages/health/baseline";
import { markAdopted } from "../stages/node/mark-node";
import { waitForKubelet } from "../stages/node/wait-for-kubelet";
import type { HostOperation } from "../stages/operation";
import { startExistingService } from "../stages/service/install-service";
import { repairNextStart } from "../stages/service/repair-next-start";
import { sealAdoptedController } from "../stages/service/seal";
import { restartToRegisterNode, waitForService } from "../stages/service/wait-for-service";
import { finishHostSetup } from "./finish-host-setup";
import { registerWithMke } from "./mke";
import { pipeline, step } from "./pipeline";
import { runAfterUpgrade } from "../stages/hooks";
import { completeUpgrade, hasUnfinishedUpgrade } from "../stages/upgrade/progress";
import { waitForNodeAndProcesses } from "./restart";
import { returnToService, releaseRolloutTurn } from "./return-to-service";

/** Repairs the node, cleans up after an interrupted upgrade or removal, and records this resource as the owner. */
export const reconcileNode = pipeline((operation: HostOperation, action: RepairKind) => [
    // For example, an interrupted removal has disabled the service.
    step(repairNextStart, { ...planStartRepair(operation.hostFacts), applied: operation.inputs }),
    // Record which health checks pass now (the "baseline"). The same checks must pass after k0s has started.
    startsK0s(action) && step(takeBaseline, { isUpgrade: false }),
    step(repairNode, action),
    // Discard the baseline, or the next write of the marker would save it. The marker must hold a baseline only for an
    // unfinished update.
    () => delete operation.progress.baseline,
    // An interrupted upgrade or removal may have left the node cordoned, so run `hooks.afterStart` and uncordon it. For
    // example, replacing w1 with w2 fails after w1 was drained, and the user changes the program back to w1.
    (hasUnfinishedUpgrade(operation) || ownershipMarkerOf(operation.hostFacts)?.operation?.kind === "remove") &&
        step(returnToService, { stoppedHost: operation, isDrained: true }),
    // After such a revert, wait for the evicted workloads to recover.
    ownershipMarkerOf(operation.hostFacts) && (() => settleEffects(operation, "reverted")),
    // Finish an interrupted upgrade. `releaseRolloutTurn` removes the annotations that make other nodes wait for this
    // node.
    hasUnfinishedUpgrade(operation) && [runAfterUpgrade, completeUpgrade, releaseRolloutTurn],
    // With any action except "adopt", k0s may have restarted since the host was probed.
    step(registerExistingNode, action !== "adopt"),
    sealAdoptedController,
]);

export function startsK0s(action: RepairAction): boolean {
    return action === "start" || action === "restart";
}

/** Starts or restarts k0s if `action` requires it, and waits for the node to become ready. */
export const repairNode = pipeline((_: HostOperation, action: RepairAction) => [
    action === "start" && startExistingService,
    action === "restart" && restartToRegisterNode,
    startsK0s(action) && [waitForService, waitForKubelet],
    (startsK0s(action) || action === "wait-ready") && waitForNodeAndProcesses,
]);

/**
 * Records the node's owner and adds the host to MkeConfig. Also records which API server the kubelet used when the host
 * was probed. That server is omitted if `mayHaveRestarted`, because a restarted kubelet may use another server.
 */
export const registerExistingNode = pipeline((operation: HostOperation, mayHaveRestarted: boolean) => [
    // The program has taken back a node whose removal began before its join had run these last steps.
    ownershipMarkerOf(operation.hostFacts)?.operation?.isJoinUnfinished === true && finishHostSetup(),
    step(markAdopted, mayHaveRestarted ? undefined : operation.hostFacts.apiServer),
    step(registerWithMke, { membershipChanged: isInterruptedJoin(operation) }),
]);

/**
 * True if an earlier join of this controller added the etcd member and was then interrupted. `registerWithMke` must
 * then handle the changed number of controllers, as the join would have done.
 */
function isInterruptedJoin({ kind, hostFacts, clusterFacts, peerAddress }: HostOperation): boolean {
    const record = ownershipMarkerOf(hostFacts)?.operation;
    const ownMember = findMemberByAddress(clusterFacts.members, peerAddress);
    if (kind !== "controller" || record?.kind !== "add" || ownMember === undefined) return false;
    // This `baseline` is not about health: it lists the IDs of etcd's members before the join.
    return !record.baseline.includes(memberIdToHex(ownMember.id));
}
