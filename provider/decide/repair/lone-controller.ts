/**
 * The provider needs a running controller to access a cluster. If k0s is stopped on the only controller, the provider
 * must start k0s there without being able to query the cluster first. That is risky: a controller that has lost its
 * etcd data would create a new, empty cluster with the same CA (safety.md 13).
 */
import { memberIdToHex } from "../../model/cluster";
import type { HostFacts } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import { describeCustomEtcdDir } from "../host/directories";
import { isOtherMachine, ownershipMarkerOf, identifyHostCluster } from "../identity/identity";
import { type Refusal, refuse } from "../plans/refusal";
import { refuseIfK0sctlLocked } from "../plans/guards";
import { MISSING_ETCD_DATA_ADVICE, START_REQUIRES_DATA_WARNING } from "../../model/membership/start-advice";
import type { ObservedOutputs } from "../../model/outputs";

/** The controller and its cluster, as recorded in the state. */
export type StoredController = Pick<
    ObservedOutputs,
    "token" | "machineId" | "memberId" | "clusterId" | "caFingerprint"
>;

/** `wait`: the service is started, but does not respond yet. */
export type LoneStartPlan = { readonly kind: "start" | "wait" };

/**
 * Allows the start only if the host's machine ID, ownership marker, CA and etcd member ID all match the Pulumi state.
 * `wasUnresponsive`: the cluster's query failed because k0s did not respond. If it responds now, it has just started.
 */
export function planLoneStart(
    host: HostFacts,
    stored: StoredController,
    wasUnresponsive = false,
): LoneStartPlan | Refusal {
    const guardRefusal = refuseIfK0sctlLocked(host);
    if (guardRefusal !== undefined) return guardRefusal;
    const isActive = host.units.controller?.activeState === "active";
    const reason = findStartBlocker(host, stored);
    if (reason !== undefined) {
        // If etcd may use a custom data directory, a database that was not found is not necessarily lost. If the
        // service is also running, the controller more likely has its data and is waiting for other etcd members.
        const hasCustomEtcdDir = describeCustomEtcdDir(host.data) !== undefined;
        if (isActive && hasCustomEtcdDir) return refuseWithoutQuorum(reason);
        const refusal = refuse(reason, [], "lone-controller");
        return host.data.etcdDatabase || hasCustomEtcdDir ? refusal : { ...refusal, advice: MISSING_ETCD_DATA_ADVICE };
    }
    if (!isActive) return { kind: "start" };
    if (wasUnresponsive || host.status.state !== "responding") return { kind: "wait" };
    return refuseWithoutQuorum("k0s is running on it, but its cluster is unavailable");
}

/**
 * True if a delete may reset the controller even though `planLoneStart` refused to start it. The reset destroys the
 * cluster, so the user must opt in with both inputs (safety.md 24). The refusal's concern must be
 * "lone-controller", which means that the controller cannot be started safely.
 */
export function mayResetWithoutStart({ onLastController, onUnreachable }: NodeInputs, { concern }: Refusal): boolean {
    return concern === "lone-controller" && onLastController === "reset" && onUnreachable === "remove-from-cluster";
}

/** The controller probably only lacks quorum. The concern "quorum" keeps `mayResetWithoutStart` from allowing a reset. */
function refuseWithoutQuorum(reason: string): Refusal {
    const advice =
        "Start the cluster's other controllers, and list a running controller in `cluster.controllers`. " +
        START_REQUIRES_DATA_WARNING;
    return { ...refuse(reason, [], "quorum"), advice };
}

function findStartBlocker(host: HostFacts, stored: StoredController): string | undefined {
    const { caFingerprint = "", clusterId, token, memberId } = stored;
    const marker = ownershipMarkerOf(host);
    if (isOtherMachine(host, stored)) {
        return `its machine ID (${host.machineId}) differs from the one in state`;
    }
    if (marker?.token !== token || marker.clusterId !== clusterId)
        return "it does not have this resource's ownership marker";
    if (host.units.controller === undefined) return "the k0scontroller service is not installed on it";
    if (identifyHostCluster(host, { caFingerprint }) !== "same-cluster") return "it does not hold this cluster's CA";
    const customDirReason = describeCustomEtcdDir(host.data);
    if (customDirReason !== undefined) return customDirReason;
    const { etcdDatabase, etcdIds } = host.data;
    if (!etcdDatabase) return "its etcd database is gone: starting k0s would create a new cluster with the same CA";
    if (etcdIds === undefined) return "the member ID cannot be read from its etcd database";
    const databaseMemberId = memberIdToHex(etcdIds.memberId);
    return databaseMemberId === memberId
        ? undefined
        : `its etcd database belongs to member ${databaseMemberId}, not ${memberId ?? "a member recorded in state"}`;
}
