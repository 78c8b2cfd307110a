import { memberIdToHex } from "../../model/cluster";
import type { HostFacts } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import { etcdElsewhere } from "../host/directories";
import { isOtherMachine, markerOf, whichCluster } from "../state/identity";
import { type Refusal, refuse } from "./refusal";
import { checkGuards } from "./guards";
import { RESTORE_LONE_CONTROLLER, START_ONLY_WITH_DATA } from "../../model/start-advice";

/** The controller and its cluster, as recorded in the state. */
export interface KnownController {
    readonly token: string;
    readonly machineId?: string | undefined;
    readonly memberId?: string | undefined;
    readonly clusterId?: string | undefined;
    readonly caFingerprint?: string | undefined;
}

/** `wait`: the service is started, but does not respond yet. */
export type LoneStart = { readonly kind: "start" | "wait" };

/**
 * Decides whether to start a controller when no other controller is available (safety.md 13). Without its data it would
 * create a new cluster with the same CA, so its machine ID, its ownership marker file and its database's member ID must
 * all match the state.
 */
export function planLoneStart(host: HostFacts, known: KnownController): LoneStart | Refusal {
    const busy = checkGuards({ host });
    if (busy !== undefined) return busy;
    const isActive = host.units.controller?.active === "active";
    const why = whyNotStarted(host, known);
    if (why !== undefined) {
        // A running controller with a custom data directory has its data, and may have peers.
        const isElsewhere = etcdElsewhere(host.data) !== undefined;
        if (isActive && isElsewhere) return refuseWithoutQuorum(why);
        const refusal = refuse(why, [], "lone-controller");
        return host.data.etcdDatabase || isElsewhere ? refusal : { ...refusal, advice: RESTORE_LONE_CONTROLLER };
    }
    if (!isActive) return { kind: "start" };
    if (host.status.state !== "answers") return { kind: "wait" };
    return refuseWithoutQuorum("k0s is running on it, but its cluster is unavailable");
}

/**
 * Whether the inputs allow giving up a controller that `planLoneStart` refused to start, although that destroys its
 * cluster (safety.md 24).
 */
export function mayAbandon({ onLastController, onUnreachable }: NodeInputs, { topic }: Refusal): boolean {
    return topic === "lone-controller" && onLastController === "reset" && onUnreachable === "remove-from-cluster";
}

/** The controller probably needs other members for quorum, so its data must not be abandoned. */
function refuseWithoutQuorum(why: string): Refusal {
    const advice =
        "Start the cluster's other controllers, and list a running controller in `cluster.controllers`. " +
        START_ONLY_WITH_DATA;
    return { ...refuse(why, [], "quorum"), advice };
}

function whyNotStarted(host: HostFacts, known: KnownController): string | undefined {
    const { caFingerprint = "", clusterId, token, memberId } = known;
    const marker = markerOf(host);
    if (isOtherMachine(host, known.machineId === undefined ? {} : { machineId: known.machineId })) {
        return `its machine ID (${host.machineId}) differs from the one in state`;
    }
    if (marker?.token !== token || marker.clusterId !== clusterId)
        return "it does not have this resource's ownership marker";
    if (host.units.controller === undefined) return "the k0scontroller service is not installed on it";
    if (whichCluster(host, { caFingerprint }) !== "this") return "it does not hold this cluster's CA";
    const elsewhere = etcdElsewhere(host.data);
    if (elsewhere !== undefined) return elsewhere;
    const { etcdDatabase, etcdIds } = host.data;
    if (!etcdDatabase) return "its etcd database is gone: starting k0s would create a new cluster with the same CA";
    if (etcdIds === undefined) return "the member ID cannot be read from its etcd database";
    const found = memberIdToHex(etcdIds.memberId);
    return found === memberId
        ? undefined
        : `its etcd database belongs to member ${found}, not ${memberId ?? "a member recorded in state"}`;
}
