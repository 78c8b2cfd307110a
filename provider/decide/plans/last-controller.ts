import { defined } from "../../basics/defined";
import type { HostFacts } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import { refuseUnconfirmedKubeletRoot, refuseOtherDirectories } from "../host/directories";
import { type ClusterPins, isOtherMachine, isOurs, markerOf, whichCluster } from "../state/identity";
import { isUnclaimed } from "./dependents";
import { type KnownController, planLoneStart } from "./lone-controller";
import { checkClaim } from "./plan-claim";
import type { LeaveAlone, RemovalSituation } from "./plan-types";
import { END_OR_ADD } from "./quorum";
import { type Refusal, refuse } from "./refusal";
import { isHealthy, nodeOf } from "../state/scenario";
import { checkGuards } from "./guards";

export type LastRemoval =
    LeaveAlone | Refusal | { readonly kind: "end-cluster"; readonly otherNodes: readonly string[] };

/**
 * Whether the last controller may go, and the cluster with it (safety.md 24): ours, the only member, and asked for in so
 * many words. `otherNodes` must be gone before.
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
        return { ...refuse(what, [], "quorum"), advice: END_OR_ADD };
    }
    const otherNodes = cluster.nodes.map(({ name }) => name).filter((name) => name !== nodeName);
    return { kind: "end-cluster", otherNodes };
}

/**
 * True for the machine of a last controller whose removal of ours was interrupted in its reset: our marker on the machine that state
 * knows says that the cluster ends, and its k0s neither runs nor could be started. Nobody is left to be asked, and nothing is left
 * to be done but the machine's side. One that can be started is: its cluster may have gone on, and have other controllers by now.
 */
export function isAfterEnd(host: HostFacts, known: KnownController): boolean {
    const { clusterId, machineId, token } = known;
    const marker = markerOf(host);
    if (marker?.operation?.endsCluster !== true) return false;
    if (marker.clusterId !== clusterId || marker.token !== token) return false;
    if (isOtherMachine(host, defined({ machineId }))) return false;
    if (isHealthy(host) || host.units.controller?.active === "active" || host.runLockHeld) return false;
    return planLoneStart(host, known).kind !== "start";
}

/** The controller's own machine, with nothing of k0s or of ours left on it. */
export function isErased(host: HostFacts, { machineId }: Pick<KnownController, "machineId">): boolean {
    return machineId === host.machineId && isUnclaimed(host);
}

/**
 * Whether the machine of a node whose cluster has ended is reset: only what is provably ours (safety.md 4). Our marker outlives a
 * `k0s reset`, and may stand beside a cluster that somebody made there since.
 */
export function planAfterEnd(
    host: HostFacts,
    { role }: Pick<NodeInputs, "role">,
    { clusterId = "", caFingerprint = "", token, machineId }: Omit<KnownController, "memberId">,
): LeaveAlone | Refusal | { readonly kind: "reset" } {
    const { ours, why } = isOurs(host, { token, ...defined({ machineId }) }, { clusterId, caFingerprint });
    if (!ours) return { kind: "leave-alone", why, lookAgain: false };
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
