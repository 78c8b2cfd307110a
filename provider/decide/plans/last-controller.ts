import { defined } from "../../basics/defined";
import type { HostFacts } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import { refuseUnconfirmedKubeletRoot, refuseOtherDirectories } from "../host/directories";
import { type ClusterPins, isOtherMachine, isOurs, markerOf, whichCluster } from "../state/identity";
import { isUnclaimed } from "./dependents";
import { type KnownController, planLoneStart } from "./lone-controller";
import { checkClaim } from "./plan-claim";
import type { SkipDeletePlan, RemovalSituation } from "./plan-types";
import { LAST_CONTROLLER_ADVICE } from "./quorum";
import { type Refusal, refuse } from "./refusal";
import { isHealthy, nodeOf } from "../state/scenario";
import { checkGuards } from "./guards";

export type LastRemoval =
    SkipDeletePlan | Refusal | { readonly kind: "end-cluster"; readonly otherNodes: readonly string[] };

/**
 * Decides whether the last controller may be removed, which destroys the cluster (safety.md 24). It must be owned by
 * this resource, be etcd's only member, and have `onLastController: "reset"`. `otherNodes` must be removed first.
 */
export function planEndOfCluster(
    situation: RemovalSituation,
    { onLastController }: Pick<NodeInputs, "onLastController">,
): LastRemoval {
    const { role, host, cluster, nodeName, state } = situation;
    if (host === undefined) return refuse("the last controller is unreachable", []);
    const claim = checkClaim(situation, nodeOf(host, cluster, nodeName));
    if (claim !== undefined) return claim;
    const { ours, why } = isOurs(host, state, cluster.helper);
    if (!ours) return refuse("the machine is not owned by this resource", [why], "other-owner");
    const unsafe = refuseOtherDirectories({ role, host }) ?? refuseUnconfirmedKubeletRoot(host);
    if (unsafe !== undefined) return unsafe;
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
export function isInterruptedClusterDestroy(host: HostFacts, known: KnownController): boolean {
    const { clusterId, machineId, token } = known;
    const marker = markerOf(host);
    if (marker?.operation?.endsCluster !== true) return false;
    if (marker.clusterId !== clusterId || marker.token !== token) return false;
    if (isOtherMachine(host, defined({ machineId }))) return false;
    if (isHealthy(host) || host.units.controller?.active === "active" || host.runLockHeld) return false;
    return planLoneStart(host, known).kind !== "start";
}

/** True if the host is still the controller's machine, but has no k0s service, k0s data or ownership marker file. */
export function isErased(host: HostFacts, { machineId }: Pick<KnownController, "machineId">): boolean {
    return machineId === host.machineId && isUnclaimed(host);
}

/**
 * Decides whether to reset a node whose cluster was destroyed. Ownership must be proven (safety.md 4). The host's
 * ownership marker file survives `k0s reset`, so the host is also checked for a cluster that was installed since.
 */
export function planAfterClusterDestroy(
    host: HostFacts,
    { role }: Pick<NodeInputs, "role">,
    { clusterId = "", caFingerprint = "", token, machineId }: Omit<KnownController, "memberId">,
): SkipDeletePlan | Refusal | { readonly kind: "reset" } {
    const { ours, why } = isOurs(host, { token, ...defined({ machineId }) }, { clusterId, caFingerprint });
    if (!ours) return { kind: "leave-alone", why, shouldRecheck: false };
    const unsafe =
        refuseOtherCluster(host, { caFingerprint }) ??
        checkGuards({ host }) ??
        refuseOtherDirectories({ role, host }) ??
        refuseUnconfirmedKubeletRoot(host);
    return unsafe ?? { kind: "reset" };
}

function refuseOtherCluster(host: HostFacts, pins: Pick<ClusterPins, "caFingerprint">): Refusal | undefined {
    const which = whichCluster(host, pins);
    if (which === "this" || which === "none") return undefined;
    const whose = which === "another" ? "belongs to another cluster" : "holds a CA that cannot be read";
    return refuse(`the host ${whose}: it is not reset`, [], "foreign-cluster");
}
