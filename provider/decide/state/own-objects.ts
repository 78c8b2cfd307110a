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

/**
 * Returns the Node with this node's name, provided that it matches the probed host or the machine ID in the state. If
 * there are no machine IDs to compare, a matching address is enough.
 */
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
 * Finds this controller's ControlNode, preferably by the name of its EtcdMember, because k0s names both objects after
 * the host. The ControlNode's own address is less reliable: it may be a load balancer's or a floating IP.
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
