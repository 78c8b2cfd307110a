import { omitUndefined } from "../../basics/omit-undefined";
import type { HostFacts } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import { refuseUnconfirmedKubeletRoot, refuseDirectoryMismatch } from "../host/directories";
import { type ClusterPins, isOtherMachine, checkHostOwnership, markerOf, identifyHostCluster } from "../state/identity";
import { isUnclaimed } from "./early-copy";
import { type StoredController, planLoneStart } from "./lone-controller";
import { checkOwnershipForRemoval } from "./removal-ownership";
import type { SkipDeletePlan, RemovalSituation } from "./plan-types";
import { LAST_CONTROLLER_ADVICE } from "./quorum";
import { type Refusal, refuse } from "./refusal";
import { isHealthy, findNodeOfHost } from "../state/scenario";
import { checkGuards } from "./guards";

export type LastControllerDecision =
    SkipDeletePlan | Refusal | { readonly kind: "end-cluster"; readonly otherNodes: readonly string[] };

/**
 * Decides whether the last controller may be removed, which destroys the cluster (safety.md 24). It must be owned by
 * this resource, be etcd's only member, and have `onLastController: "reset"`. `otherNodes` must be removed first.
 */
export function planClusterDestroy(
    situation: RemovalSituation,
    { onLastController }: Pick<NodeInputs, "onLastController">,
): LastControllerDecision {
    const { role, host, cluster, nodeName, state } = situation;
    if (host === undefined) return refuse("the last controller is unreachable", []);
    const ownershipDecision = checkOwnershipForRemoval(situation, findNodeOfHost(host, cluster, nodeName));
    if (ownershipDecision !== undefined) return ownershipDecision;
    const { isOwned, why } = checkHostOwnership(host, state, cluster.helper);
    if (!isOwned) return refuse("the machine is not owned by this resource", [why], "other-owner");
    const refusal = refuseDirectoryMismatch({ role, host }) ?? refuseUnconfirmedKubeletRoot(host);
    if (refusal !== undefined) return refusal;
    if (cluster.members.length !== 1) {
        const advice =
            "Add another controller of this cluster to `cluster.controllers`, so that it can perform the " + "removal.";
        return { ...refuse("it is not the only etcd member", [], "quorum"), advice };
    }
    if (onLastController !== "reset") {
        const what =
            "it is the last controller: removing it destroys the cluster and all its data, which the program does not allow";
        return { ...refuse(what, [], "quorum"), advice: LAST_CONTROLLER_ADVICE };
    }
    const otherNodes = cluster.nodes.map(({ name }) => name).filter((name) => name !== nodeName);
    return { kind: "end-cluster", otherNodes };
}

/**
 * True if the removal of the last controller was interrupted during its reset: the host is the machine in state, its
 * ownership marker file records the cluster's destruction, and k0s is neither running nor startable. Only the host's
 * cleanup remains. A startable k0s is started instead, because its cluster may have continued and gained other
 * controllers.
 */
export function isInterruptedClusterDestroy(host: HostFacts, storedController: StoredController): boolean {
    const { clusterId, machineId, token } = storedController;
    const marker = markerOf(host);
    if (marker?.operation?.endsCluster !== true) return false;
    if (marker.clusterId !== clusterId || marker.token !== token) return false;
    if (isOtherMachine(host, omitUndefined({ machineId }))) return false;
    if (isHealthy(host) || host.units.controller?.activeState === "active" || host.runLockHeld) return false;
    return planLoneStart(host, storedController).kind !== "start";
}

/** True if the host is still the controller's machine, but has no k0s service, k0s data or ownership marker file. */
export function isErased(host: HostFacts, { machineId }: Pick<StoredController, "machineId">): boolean {
    return machineId === host.machineId && isUnclaimed(host);
}

/**
 * Decides whether to reset a node whose cluster was destroyed. Ownership must be proven (safety.md 4). The host's
 * ownership marker file survives `k0s reset`, so the host is also checked for a cluster that was installed since.
 */
export function planAfterClusterDestroy(
    host: HostFacts,
    { role }: Pick<NodeInputs, "role">,
    { clusterId = "", caFingerprint = "", token, machineId }: Omit<StoredController, "memberId">,
): SkipDeletePlan | Refusal | { readonly kind: "reset" } {
    const { isOwned, why } = checkHostOwnership(
        host,
        { token, ...omitUndefined({ machineId }) },
        { clusterId, caFingerprint },
    );
    if (!isOwned) return { kind: "leave-alone", why, shouldRecheck: false };
    const refusal =
        refuseOtherCluster(host, { caFingerprint }) ??
        checkGuards({ host }) ??
        refuseDirectoryMismatch({ role, host }) ??
        refuseUnconfirmedKubeletRoot(host);
    return refusal ?? { kind: "reset" };
}

function refuseOtherCluster(host: HostFacts, pins: Pick<ClusterPins, "caFingerprint">): Refusal | undefined {
    const clusterMatch = identifyHostCluster(host, pins);
    if (clusterMatch === "this" || clusterMatch === "none") return undefined;
    const problem = clusterMatch === "another" ? "belongs to another cluster" : "holds a CA that cannot be read";
    return refuse(`the host ${problem}: it is not reset`, [], "foreign-cluster");
}
