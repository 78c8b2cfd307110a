/**
 * Recognises a running node whose machine ID was regenerated, the usual cure for cloned VMs (safety.md 4). A copy of the
 * node's disk has the same marker and etcd data, and often the same host key. So the cluster must confirm that the node
 * runs on this very host.
 */
import { adviceText } from "../../basics/errors";
import { haveCommonAddress } from "../../model/addresses";
import { type ClusterFacts, type Member, memberIdToHex } from "../../model/cluster";
import type { HostFacts } from "../../model/host";
import { findNodeByName } from "../../model/membership/node-lookup";
import type { KnownNode } from "../../model/outputs";
import { findHostMember } from "../etcd/host-member";
import { isOtherMachine } from "./identity";
import { compareMachineIds } from "../../model/membership/machine-id";

export const READOPT_ADVICE = adviceText([
    "The host may be a copy of the node's disk.",
    "If it is the node itself with a new machine ID, make sure that k0s runs on it.",
    "Then remove the resource with `pulumi state delete`, and run `pulumi up` with the host in the " +
        "program, which adopts the node again.",
]);

/** Sets `formerMachineId`, and makes the marker count again, if the host proves to be the stored machine. */
export function recognizeMachine(host: HostFacts, state: KnownNode, cluster: ClusterFacts): HostFacts {
    const { marker, machineId } = host;
    if (marker === undefined || state.machineId === undefined || !isOtherMachine(host, state)) return host;
    const hasStoredIdentity =
        state.hostKey !== undefined &&
        host.hostKey === state.hostKey &&
        marker.token === state.token &&
        marker.clusterId === cluster.helperController.clusterId &&
        haveCommonAddress(host.addresses, [state.peerAddress ?? ""]);
    // A removal that has recognised the machine writes the new ID to the marker, and then stops the node.
    const isBeingRemoved =
        compareMachineIds(marker.machineId, machineId) === "same" && marker.operation?.kind === "remove";
    if (!hasStoredIdentity || !(isBeingRemoved || runsStoredNode(host, state, cluster))) return host;
    return { ...host, formerMachineId: state.machineId, marker: { ...marker, machineId } };
}

function runsStoredNode(host: HostFacts, state: KnownNode, cluster: ClusterFacts): boolean {
    const node = findNodeByName(cluster.nodes, state.nodeName);
    // A kubelet reads the machine ID only at its start, so the boot ID is what ties a Node to this host.
    const runsKubelet = node?.bootId !== undefined && node.bootId === host.bootId;
    if (host.status.state !== "responding") return false;
    if (host.marker?.role === "worker") return runsKubelet;
    return (node === undefined || runsKubelet) && findStoredMember(host, state, cluster)?.health === "healthy";
}

/** The stored etcd member, if the host has its address and, as far as that can be read, its database. */
export function findStoredMember(host: HostFacts, state: KnownNode, cluster: ClusterFacts): Member | undefined {
    const member = host.units.controller && findHostMember(host, cluster, state.peerAddress ?? "");
    const isOnHost = member !== undefined && haveCommonAddress(member.peerHosts, host.addresses);
    return isOnHost && memberIdToHex(member.id) === state.memberId ? member : undefined;
}

/** Gives the state of a recognised machine the ID by which the cluster now knows that machine. */
export function withCurrentMachineId(
    state: KnownNode,
    host: HostFacts | undefined,
    { nodes }: ClusterFacts,
): KnownNode {
    if (host === undefined || compareMachineIds(host.formerMachineId, state.machineId) !== "same") return state;
    return compareMachineIds(findNodeByName(nodes, state.nodeName)?.machineId, state.machineId) === "same"
        ? state
        : { ...state, machineId: host.machineId };
}
