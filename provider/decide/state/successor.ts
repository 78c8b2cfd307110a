import type { Member, NodeObject } from "../../model/cluster";
import { addressesOf, shareAddress } from "../../model/addresses";
import type { RemovalSituation } from "../plans/plan-types";

/** The Node of another machine that now has the address. Anything that is keyed by the address belongs to that machine. */
export function successorOf({ state, cluster, inputs, peerAddress }: RemovalSituation): NodeObject | undefined {
    const addresses = [peerAddress, inputs.host ?? peerAddress];
    return cluster.nodes.find((node) => isOnOtherMachine(node, state) && shareAddress(node.addresses, addresses));
}

/**
 * True if the member belongs to a later machine: the one that now responds at the address, or that of another Node at the member's
 * address.
 */
export function isOfAnotherMachine({ peerHosts }: Member, { host, state, cluster }: RemovalSituation): boolean {
    if (host !== undefined && shareAddress(peerHosts, addressesOf(host))) return true;
    const nodes = cluster.nodes.filter(({ addresses }) => shareAddress(peerHosts, addresses));
    return nodes.some((node) => isOnOtherMachine(node, state));
}

function isOnOtherMachine({ machineId }: NodeObject, state: RemovalSituation["state"]): boolean {
    return machineId !== "" && state?.machineId !== undefined && machineId !== state.machineId;
}
