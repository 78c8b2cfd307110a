import { markerOf } from "../decide/state/identity";
import type { RepairKind, RepairAction } from "../decide/tables/repair-actions";
import { findMemberByAddress } from "../model/addresses";
import { memberIdToHex } from "../model/cluster";
import { takeBaseline } from "../stages/health/baseline";
import { markAdopted } from "../stages/node/mark-node";
import { waitForKubelet } from "../stages/node/wait-for-kubelet";
import { waitForNode } from "../stages/node/wait-for-node";
import type { HostOperation } from "../stages/operation";
import { releaseRolloutTurn } from "../stages/record-turn";
import { startService } from "../stages/service/install-service";
import { restartToRegisterNode, waitForService } from "../stages/service/wait-for-service";
import { registerWithMke } from "./mke";
import { pipeline, step } from "./pipeline";
import { runAfterUpgrade } from "../stages/hooks";
import { completeUpgrade, hasUnfinishedUpgrade } from "../stages/upgrade/progress";
import { awaitWorkloadsAfterRevert } from "../stages/workloads/recovery";
import { returnToService } from "./return-to-service";

/**
 * Adopts an existing node: starts it if necessary, and records its owner in the marker file on the host. Never resets
 * or removes the node (safety.md 13).
 */
export const reconcileNode = pipeline((operation: HostOperation, action: RepairKind) => [
    startsK0s(action) && step(takeBaseline, { isUpgrade: false }),
    step(repairNode, action),
    // The baseline lists the health checks that passed before k0s was started. Discard it, so that it is not written to
    // the marker, which must hold a baseline only for an interrupted update.
    () => delete operation.progress.baseline,
    // If the user reverts a failed replacement, the adopted node is the half-removed old one, which may still be
    // drained.
    (hasUnfinishedUpgrade(operation) || markerOf(operation.hostFacts)?.operation?.kind === "remove") &&
        step(returnToService, { stoppedHost: operation, isDrained: true }),
    markerOf(operation.hostFacts) && awaitWorkloadsAfterRevert,
    hasUnfinishedUpgrade(operation) && [runAfterUpgrade, completeUpgrade, step(releaseRolloutTurn, [])],
    step(registerExistingNode, action !== "adopt"),
]);

export function startsK0s(action: RepairAction): boolean {
    return action === "start" || action === "restart";
}

/** Starts or restarts k0s if `action` requires it, and waits for the node to become ready. */
export const repairNode = pipeline((_: HostOperation, action: RepairAction) => [
    action === "start" && startService,
    action === "restart" && restartToRegisterNode,
    startsK0s(action) && [waitForService, waitForKubelet],
    (startsK0s(action) || action === "wait-ready") && waitForNode,
]);

/**
 * Records the node's owner and registers the node with MKE. Also records which API server the kubelet used when the
 * host was probed, unless k0s may have restarted since, which would make that value stale.
 */
export const registerExistingNode = pipeline((operation: HostOperation, mayHaveRestarted: boolean) => [
    step(markAdopted, mayHaveRestarted ? undefined : operation.hostFacts.apiServer),
    step(registerWithMke, isInterruptedJoin(operation)),
]);

/**
 * True if an earlier join was interrupted after it added the etcd member, so that MKE has yet to be scaled for the new
 * member.
 */
function isInterruptedJoin({ kind, hostFacts, clusterFacts, peerAddress }: HostOperation): boolean {
    const record = markerOf(hostFacts)?.operation;
    const ownMember = findMemberByAddress(clusterFacts.members, peerAddress);
    if (kind !== "controller" || record?.kind !== "add" || ownMember === undefined) return false;
    // This `baseline` is not about health: it lists the IDs of etcd's members before the join.
    return !record.baseline.includes(memberIdToHex(ownMember.id));
}
