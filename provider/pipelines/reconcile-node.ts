import type { Repair } from "../decide/plans/repair";
import { EVICT_TAINT_ANNOTATION } from "../decide/host/names";
import { markerOf } from "../decide/state/identity";
import { isMending, type Mending } from "../decide/tables/mending";
import { memberAt } from "../model/addresses";
import { memberIdToHex } from "../model/cluster";
import { nodeNamed } from "../model/named";
import { liftOwnCordon, uncordonNode } from "../stages/node/drain-node";
import { markAdopted } from "../stages/node/mark-node";
import { waitForKubelet } from "../stages/node/wait-for-kubelet";
import { waitForNode } from "../stages/node/wait-for-node";
import { noteFailingPods } from "../stages/node/failing-before";
import type { HostOperation } from "../stages/operation";
import { startService } from "../stages/service/install-service";
import { restartForNode, waitForService } from "../stages/service/wait-for-service";
import { registerWithMke } from "./mke";
import { pipeline, step } from "./pipeline";
import { runAfterUpgrade } from "../stages/hooks";
import { completeUpgrade, hasUnfinishedUpgrade } from "../stages/upgrade/progress";

/** Ends an upgrade, also one that was rolled back or abandoned. The hook follows the uncordon, because it may wait for pods on this node. */
export const finishUpgrade = pipeline((_: HostOperation) => [liftOwnCordon, runAfterUpgrade, completeUpgrade]);

/** Gets an existing node running and marks it. Never resets or removes it (safety.md 13). */
export const reconcileNode = pipeline((operation: HostOperation, action: Mending) => [
    (action === "start" || action === "restart") && noteFailingPods,
    action === "start" && [startService, waitForService, waitForKubelet],
    action === "restart" && [restartForNode, waitForService, waitForKubelet],
    action !== "adopt" && waitForNode,
    hasUnfinishedUpgrade(operation) && finishUpgrade,
    // If k0s was not touched, the kubelet still uses the API server that the probe saw.
    step(markAdopted, action === "adopt" ? operation.hostFacts.apiServer : undefined),
    step(registerWithMke, isInterruptedJoin(operation)),
]);

/** Applies one row of the repair table. A healthy node is only marked again. */
export const repairNode = pipeline(({ clusterFacts, nodeName }: HostOperation, { action, uncordon }: Repair) => [
    step(reconcileNode, isMending(action) ? action : "adopt"),
    uncordon && uncordonNode,
    // An administrator's cordon stays.
    !uncordon &&
        nodeNamed(clusterFacts.nodes, nodeName)?.annotations[EVICT_TAINT_ANNOTATION] !== undefined &&
        liftOwnCordon,
]);

/** A join of ours ended after its controller was a member and before MKE heard of it: the members changed after all. */
function isInterruptedJoin({ kind, hostFacts, clusterFacts, peerAddress }: HostOperation): boolean {
    const record = markerOf(hostFacts)?.operation;
    const own = memberAt(clusterFacts.members, peerAddress);
    if (kind !== "controller" || record?.kind !== "add" || own === undefined) return false;
    return !record.baseline.includes(memberIdToHex(own.id));
}
