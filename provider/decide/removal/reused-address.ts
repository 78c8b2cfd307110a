/**
 * Detects that another machine has taken over the address of the node that is being removed. For example, the VM of w1
 * is deleted, and w2 gets the same IP address. Removing w1 must then leave w2's cluster objects alone.
 *
 * Machines are distinguished by machine ID. `state` holds the stored Pulumi outputs of the node that is being removed.
 */
import type { DepartingNode } from "../../model/program/intent";
import { type ClusterFacts, type Member, type NodeObject, tryParseMemberId } from "../../model/cluster";
import { addressesOf, haveCommonAddress, matchesAnyOf } from "../../model/addresses";
import type { RemovalSituation } from "../plans/plan-types";
import { isOnOtherMachine } from "../../model/membership/node-identity";
import { hasHeartbeat } from "../dead-nodes/liveness";
import { isOtherMachine, ownershipMarkerOf } from "../identity/identity";
import { findTargetNode } from "./removal-target";

/** Finds another machine's Node that has this node's SSH address (`inputs.host`) or cluster address (`peerAddress`). */
export function findNodeReusingAddress({
    state,
    cluster,
    inputs,
    peerAddress,
}: RemovalSituation): NodeObject | undefined {
    const hasOurAddress = matchesAnyOf([peerAddress, inputs.host ?? peerAddress]);
    return cluster.nodes.find((node) => isOnOtherMachine(node, state) && hasOurAddress(node.addresses));
}

/**
 * True if the etcd member belongs to a machine that has taken over this node's address. Call this only if the node's
 * original machine cannot be reached.
 */
export function isMemberOfOtherMachine({ peerHosts }: Member, { host, state, cluster }: RemovalSituation): boolean {
    // `host` describes the machine that now responds over SSH, which is not the original machine.
    if (host !== undefined && haveCommonAddress(peerHosts, addressesOf(host))) return true;
    const nodes = cluster.nodes.filter(({ addresses }) => haveCommonAddress(peerHosts, addresses));
    return nodes.some((node) => isOnOtherMachine(node, state));
}

/**
 * True if nothing of this controller is left in the cluster, and another node's machine has its address. The etcd
 * member and the EtcdMember at that address are then the other node's.
 */
export function hasLeftItsAddress(situation: RemovalSituation): boolean {
    const { host, state, cluster } = situation;
    const id = tryParseMemberId(state?.memberId);
    if (host === undefined || id === undefined || !isOtherMachine(host, state)) return false;
    const token = ownershipMarkerOf(host)?.token;
    if (token === undefined || token === state?.token) return false;
    return (
        cluster.members.some(({ peerHosts }) => haveCommonAddress(peerHosts, [situation.peerAddress])) &&
        cluster.members.every((member) => member.id !== id) &&
        cluster.etcdMembers.every(({ memberId }) => memberId !== id) &&
        findTargetNode(situation) === undefined
    );
}

/** Finds the Node of another machine that is running at a departing node's address. */
export function findRunningNodeAt(departing: DepartingNode, cluster: ClusterFacts): NodeObject | undefined {
    return cluster.nodes.find(
        (node) =>
            isOnOtherMachine(node, departing) &&
            haveCommonAddress(node.addresses, [departing.peerAddress ?? departing.host]) &&
            hasHeartbeat(node, cluster),
    );
}
