import { markerOf } from "../decide/state/identity";
import type { Mending, RepairAction } from "../decide/tables/mending";
import { memberAt } from "../model/addresses";
import { memberIdToHex } from "../model/cluster";
import { takeBaseline } from "../stages/health/baseline";
import { markAdopted } from "../stages/node/mark-node";
import { waitForKubelet } from "../stages/node/wait-for-kubelet";
import { waitForNode } from "../stages/node/wait-for-node";
import type { HostOperation } from "../stages/operation";
import { releaseTurn } from "../stages/record-turn";
import { startService } from "../stages/service/install-service";
import { restartForNode, waitForService } from "../stages/service/wait-for-service";
import { registerWithMke } from "./mke";
import { pipeline, step } from "./pipeline";
import { runAfterUpgrade } from "../stages/hooks";
import { completeUpgrade, hasUnfinishedUpgrade } from "../stages/upgrade/progress";
import { awaitReverted } from "../stages/workloads/recovery";
import { returnToService } from "./return-to-service";

/** Gets a node that is being adopted running, and marks it. Never resets or removes it (safety.md 13). */
export const reconcileNode = pipeline((operation: HostOperation, action: Mending) => [
    startsK0s(action) && step(takeBaseline, { isUpgrade: false }),
    step(repairNode, action),
    // The baseline of an adoption is not recorded, so only an earlier turn's may stay in the marker.
    () => delete operation.progress.baseline,
    // The revert of a replacement adopts the node that the replacement had begun to remove.
    (hasUnfinishedUpgrade(operation) || markerOf(operation.hostFacts)?.operation?.kind === "remove") &&
        step(returnToService, { stopped: operation, isDrained: true }),
    markerOf(operation.hostFacts) && awaitReverted,
    hasUnfinishedUpgrade(operation) && [runAfterUpgrade, completeUpgrade, step(releaseTurn, [])],
    step(markExisting, action !== "adopt"),
]);

export function startsK0s(action: RepairAction): boolean {
    return action === "start" || action === "restart";
}

/** Applies one row of the repair table. */
export const repairNode = pipeline((_: HostOperation, action: RepairAction) => [
    action === "start" && startService,
    action === "restart" && restartForNode,
    startsK0s(action) && [waitForService, waitForKubelet],
    (startsK0s(action) || action === "wait-ready") && waitForNode,
]);

/** If k0s has not restarted, the kubelet still uses the API server that the probe saw. */
export const markExisting = pipeline((operation: HostOperation, mayHaveRestarted: boolean) => [
    step(markAdopted, mayHaveRestarted ? undefined : operation.hostFacts.apiServer),
    step(registerWithMke, isInterruptedJoin(operation)),
]);

/** A join of ours ended after its controller was a member and before MKE heard of it: the members changed after all. */
function isInterruptedJoin({ kind, hostFacts, clusterFacts, peerAddress }: HostOperation): boolean {
    const record = markerOf(hostFacts)?.operation;
    const own = memberAt(clusterFacts.members, peerAddress);
    if (kind !== "controller" || record?.kind !== "add" || own === undefined) return false;
    return !record.baseline.includes(memberIdToHex(own.id));
}
