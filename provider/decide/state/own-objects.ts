import { addressesOf, normalAddress, shareAddress } from "../../model/addresses";
import type { ControlNodeObject, NodeObject } from "../../model/cluster";
import { nodeNamed } from "../../model/named";
import { isOtherMachine } from "./identity";
import { objectNameOf } from "../host/names";
import type { RemovalSituation, AddSituation } from "../plans/plan-types";
import { isNodeOf } from "./scenario";

/** False if the host is unreachable or is now a different machine. The node is then removed from the cluster only. */
export function hasHost(situation: RemovalSituation): situation is RemovalSituation & AddSituation {
    return situation.host !== undefined && !isOtherMachine(situation.host, situation.state);
}

export function subjectAddresses({ host, peerAddress, state }: RemovalSituation): string[] {
    const own = host === undefined || isOtherMachine(host, state) ? [] : addressesOf(host);
    return [...new Set([normalAddress(peerAddress), ...own])];
}

/** The Node with this node's name, if it matches the host or the machine ID in state, or else the address. */
export function nodeObject(situation: RemovalSituation): NodeObject | undefined {
    const { host, state, cluster, nodeName } = situation;
    const node = nodeNamed(cluster.nodes, nodeName);
    if (node === undefined) return undefined;
    if (hasHost(situation) && isNodeOf(situation.host, node)) return node;
    if (node.machineId !== "" && node.machineId === state?.machineId) return node;
    const isUnknown = node.machineId === "" || (host === undefined && state?.machineId === undefined);
    return isUnknown && shareAddress(node.addresses, subjectAddresses(situation)) ? node : undefined;
}

/**
 * Matches by the EtcdMember's name first, because k0s names both after the host. The ControlNode's own address may be a load
 * balancer's or a floating IP.
 */
export function controlNodeObject(situation: RemovalSituation): ControlNodeObject | undefined {
    const { host, nodeName, cluster } = situation;
    const addresses = subjectAddresses(situation);
    const isHere = (own: readonly string[]): boolean => shareAddress(own, addresses);
    const twins = cluster.etcdMembers.filter(({ peerAddress }) => peerAddress !== undefined && isHere([peerAddress]));
    const byMember = cluster.controlNodes.find(({ name }) => twins.some((twin) => twin.name === name));
    if (byMember !== undefined) return byMember;
    const byAddress = cluster.controlNodes.find((object) => isHere(object.addresses));
    if (byAddress !== undefined) return byAddress;
    const names = [nodeName, ...(host === undefined ? [] : [objectNameOf(host)])];
    return cluster.controlNodes.find(({ name, addresses: own }) => names.includes(name) && own.length === 0);
}
