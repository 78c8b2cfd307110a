import { type ClusterFacts, tryParseMemberId } from "../../model/cluster";
import type { HostFacts } from "../../model/host";
import { addressesOf, haveCommonAddress } from "../../model/addresses";
import type { KnownNode } from "../../model/outputs";
import { isRestoredController } from "../../model/recovery/restore";
import { hasK0sState } from "../join/bootstrap";

export interface NodePresenceFacts {
    /** Undefined if the host is unreachable, which does not prove that the node is gone. */
    readonly host: HostFacts | undefined;
    readonly cluster: ClusterFacts;
    readonly nodeName: string;
    readonly peerAddress: string;
    readonly state: KnownNode;
}

/**
 * True if the node is gone from both its host and the cluster. Only then does a refresh drop the resource
 * (architecture.md, "drift").
 */
export function isNodeGone(situation: NodePresenceFacts): boolean {
    const { host, cluster } = situation;
    if (host === undefined) return false;
    // If a restore has installed a new controller on this host, the old node is gone. The next create takes over the
    // new controller.
    return (
        isRestoredController(host, cluster.helperController.clusterId) ||
        (!hasK0sState(host) && !isInCluster(situation, host))
    );
}

function isInCluster({ cluster, nodeName, peerAddress, state }: NodePresenceFacts, host: HostFacts): boolean {
    const addresses = [...addressesOf(host), peerAddress];
    const isMember = cluster.members.some(
        ({ id, peerHosts }) => id === tryParseMemberId(state.memberId) || haveCommonAddress(peerHosts, addresses),
    );
    const hasEtcdMemberObject = cluster.etcdMembers.some(
        ({ memberId, peerAddress: address }) =>
            (memberId !== undefined && memberId === tryParseMemberId(state.memberId)) ||
            (address !== undefined && haveCommonAddress([address], addresses)),
    );
    const hasAddress = [...cluster.nodes, ...cluster.controlNodes].some((object) =>
        haveCommonAddress(object.addresses, addresses),
    );
    return isMember || hasEtcdMemberObject || hasAddress || cluster.nodes.some(({ name }) => name === nodeName);
}
