/**
 * Plans the deletion of a cluster's last controller, which destroys the cluster, and the cleanup of hosts afterwards.
 *
 * A host is reset only if the deleted resource owns it. The evidence is the host's marker, which holds the cluster ID
 * and the owning resource's random `token`. These are compared with the Pulumi state (`StoredController`). A
 * `SkipDeletePlan` ("leave-alone") lets the delete succeed without touching the host.
 */
import type { HostFacts } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import { refuseUnconfirmedKubeletRoot, refuseDirectoryMismatch } from "../host/directories";
import {
    type ClusterPins,
    isOtherMachine,
    checkHostOwnership,
    ownershipMarkerOf,
    identifyHostCluster,
} from "../identity/identity";
import { type StoredController, planLoneStart } from "../repair/lone-controller";
import { checkOwnershipForRemoval } from "./removal-ownership";
import type { SkipDeletePlan, RemovalSituation } from "../plans/plan-types";
import { LAST_CONTROLLER_ADVICE } from "../etcd/quorum";
import { type Refusal, refuse } from "../plans/refusal";
import { isHealthy, findNodeOfHost } from "../identity/scenario";
import { refuseIfK0sctlLocked } from "../plans/guards";
import { nodesThatCount } from "../health/other-nodes";

export type LastControllerDecision =
    SkipDeletePlan | Refusal | { readonly kind: "end-cluster"; readonly otherNodes: readonly string[] };

/**
 * Decides whether the last controller may be removed (safety.md 24). The controller must be owned by this resource, be
 * etcd's only member, and have `onLastController: "reset"`. The result "end-cluster" permits the removal. Its
 * `otherNodes` names the remaining Nodes, which must be removed first.
 */
export function planClusterDestroy(
    situation: RemovalSituation,
    { onLastController }: Pick<NodeInputs, "onLastController">,
): LastControllerDecision {
    const { role, host, cluster, nodeName, state } = situation;
    if (host === undefined)
        return { ...refuse("the last controller is unreachable", []), advice: "Run again once its host is reachable." };
    // Skip or refuse the delete if another resource has claimed the node.
    const ownershipDecision = checkOwnershipForRemoval(situation, findNodeOfHost(host, cluster, nodeName));
    if (ownershipDecision !== undefined) return ownershipDecision;
    const { isOwned, why } = checkHostOwnership(host, state, cluster.helperController);
    if (!isOwned) return refuse("the machine is not owned by this resource", [why], "other-owner");
    const refusal = refuseDirectoryMismatch({ role, host }) ?? refuseUnconfirmedKubeletRoot(host);
    if (refusal !== undefined) return refusal;
    if (cluster.members.length !== 1) {
        const advice =
            "Add another controller of this cluster to `cluster.controllers`, so that it can perform the removal.";
        return { ...refuse("it is not the only etcd member", [], "quorum"), advice };
    }
    if (onLastController !== "reset") {
        const what =
            "it is the last controller: removing it destroys the cluster and all its data, which the program does not allow";
        return { ...refuse(what, [], "quorum"), advice: LAST_CONTROLLER_ADVICE };
    }
    const otherNodes = nodesThatCount(cluster, "cut-off")
        .map(({ name }) => name)
        .filter((name) => name !== nodeName);
    return { kind: "end-cluster", otherNodes };
}

/**
 * True if an earlier run was interrupted while it reset the last controller, so that only the host's cleanup remains.
 */
export function isInterruptedClusterDestroy(host: HostFacts, storedController: StoredController): boolean {
    const { clusterId, machineId, token } = storedController;
    const marker = ownershipMarkerOf(host);
    // The marker must show that this resource began to destroy this cluster, on this machine.
    if (marker?.operation?.endsCluster !== true) return false;
    if (marker.clusterId !== clusterId || marker.token !== token) return false;
    if (isOtherMachine(host, { machineId })) return false;
    // k0s must not be running. `isDaemonLockHeld` detects a k0s process regardless of the state of its service.
    if (isHealthy(host) || host.units.controller?.activeState === "active" || host.isDaemonLockHeld) return false;
    // k0s must also be unable to start from the data on the host. A controller that can start is started instead of
    // erased, because its cluster may have kept running after the interruption and gained other controllers.
    return planLoneStart(host, storedController).kind !== "start";
}

/**
 * Decides whether to reset a node whose cluster was destroyed. This resource must own the host (safety.md 4). The
 * marker file alone is not enough, because it survives `k0s reset`: an administrator may since have installed another
 * cluster on the host. The host's CA is therefore checked too.
 */
export function planAfterClusterDestroy(
    host: HostFacts,
    { role }: Pick<NodeInputs, "role">,
    { clusterId = "", caFingerprint = "", token, machineId }: Omit<StoredController, "memberId">,
): SkipDeletePlan | Refusal | { readonly kind: "reset" } {
    const { isOwned, why } = checkHostOwnership(host, { token, machineId }, { clusterId, caFingerprint });
    if (!isOwned) return { kind: "leave-alone", why, shouldRecheck: false };
    const refusal =
        refuseOtherCluster(host, { caFingerprint }) ??
        // Refuses if k0sctl holds its lock on the host.
        refuseIfK0sctlLocked(host) ??
        refuseDirectoryMismatch({ role, host }) ??
        refuseUnconfirmedKubeletRoot(host);
    return refusal ?? { kind: "reset" };
}

function refuseOtherCluster(host: HostFacts, expectedCluster: Pick<ClusterPins, "caFingerprint">): Refusal | undefined {
    const clusterMatch = identifyHostCluster(host, expectedCluster);
    // "same-cluster": the host has the destroyed cluster's CA. "none": the host has no CA.
    if (clusterMatch === "same-cluster" || clusterMatch === "none") return undefined;
    const problem = clusterMatch === "other-cluster" ? "belongs to another cluster" : "holds a CA that cannot be read";
    return refuse(`the host ${problem}: it is not reset`, [], { concern: "unfit-host", topic: "foreign-cluster" });
}
