/**
 * Finds the addresses and cluster objects of the node that is being removed (the "target"). In a `RemovalSituation`,
 * `state` is the node's identity in the Pulumi state. `host` describes the machine that now responds at the node's SSH
 * address, and is undefined if no machine does. EtcdMember and ControlNode are k0s's custom resources for a controller.
 */
import { addressesOf, normalizeAddress, haveCommonAddress } from "../../model/addresses";
import type { ControlNodeObject, NodeObject } from "../../model/cluster";
import { findNodeByName } from "../../model/membership/node-lookup";
import { isOtherMachine } from "../identity/identity";
import { controllerObjectName } from "../host/names";
import type { RemovalSituation, ReachableSituation } from "../plans/plan-types";
import { isNodeOf } from "../identity/scenario";
import { isOnOtherMachine } from "../../model/membership/node-identity";
import { compareMachineIds } from "../../model/membership/machine-id";

/** False if the host is unreachable or is now a different machine. The node is then removed from the cluster only. */
export function canReachOriginalHost(situation: RemovalSituation): situation is RemovalSituation & ReachableSituation {
    return situation.host !== undefined && !isOtherMachine(situation.host, situation.state);
}

export function removalTargetAddresses({ host, peerAddress, state }: RemovalSituation): string[] {
    const hostAddresses = host === undefined || isOtherMachine(host, state) ? [] : addressesOf(host);
    return [...new Set([normalizeAddress(peerAddress), ...hostAddresses])];
}

/**
 * Returns the Node with this node's name, provided that it matches the probed host or the machine ID in the state. If
 * there are no machine IDs to compare, the role and an address must match.
 */
export function findTargetNode(situation: RemovalSituation): NodeObject | undefined {
    const { state, cluster, nodeName } = situation;
    const node = findNodeByName(cluster.nodes, nodeName);
    if (node === undefined) return undefined;
    if (canReachOriginalHost(situation) && isNodeOf(situation.host, node)) return node;
    if (compareMachineIds(node.machineId, state?.machineId) === "same") return node;
    const isOnOtherHost =
        canReachOriginalHost(situation) && compareMachineIds(node.machineId, situation.host.machineId) === "other";
    if (isOnOtherHost || isOnOtherMachine(node, state)) return undefined;
    return haveCommonAddress(node.addresses, removalTargetAddresses(situation)) ? node : undefined;
}

/**
 * Finds this controller's ControlNode, preferably by the name of its EtcdMember, because k0s names both objects after
 * the host. The ControlNode's own address is less reliable: it may be a load balancer's or a floating IP.
 */
export function findTargetControlNode(situation: RemovalSituation): ControlNodeObject | undefined {
    const { host, nodeName, cluster } = situation;
    const addresses = removalTargetAddresses(situation);
    const hasTargetAddress = (objectAddresses: readonly string[]): boolean =>
        haveCommonAddress(objectAddresses, addresses);
    const targetEtcdMembers = cluster.etcdMembers.filter(
        ({ peerAddress }) => peerAddress !== undefined && hasTargetAddress([peerAddress]),
    );
    const byMember = cluster.controlNodes.find(({ name }) =>
        targetEtcdMembers.some((etcdMember) => etcdMember.name === name),
    );
    if (byMember !== undefined) return byMember;
    const byAddress = cluster.controlNodes.find((object) => hasTargetAddress(object.addresses));
    if (byAddress !== undefined) return byAddress;
    const names = host === undefined ? [nodeName] : [nodeName, controllerObjectName(host)];
    return cluster.controlNodes.find(
        ({ name, addresses: objectAddresses }) => names.includes(name) && objectAddresses.length === 0,
    );
}
