import type { Member, NodeObject } from "../../model/cluster";
import { addressesOf, haveCommonAddress } from "../../model/addresses";
import type { RemovalSituation } from "../plans/plan-types";

/**
 * Finds the Node of another machine that has taken over the departing node's address. If there is one, anything that is
 * keyed by the address belongs to that machine.
 */
export function findNodeReusingAddress({
    state,
    cluster,
    inputs,
    peerAddress,
}: RemovalSituation): NodeObject | undefined {
    const addresses = [peerAddress, inputs.host ?? peerAddress];
    return cluster.nodes.find((node) => isOnOtherMachine(node, state) && haveCommonAddress(node.addresses, addresses));
}

/**
 * True if the etcd member belongs to a machine that has taken over the departing node's address: either the host that
 * now responds there, or the machine of a Node that has the member's address and a different machine ID.
 */
export function isMemberOfOtherMachine({ peerHosts }: Member, { host, state, cluster }: RemovalSituation): boolean {
    if (host !== undefined && haveCommonAddress(peerHosts, addressesOf(host))) return true;
    const nodes = cluster.nodes.filter(({ addresses }) => haveCommonAddress(peerHosts, addresses));
    return nodes.some((node) => isOnOtherMachine(node, state));
}

function isOnOtherMachine({ machineId }: NodeObject, state: RemovalSituation["state"]): boolean {
    return machineId !== "" && state?.machineId !== undefined && machineId !== state.machineId;
}
