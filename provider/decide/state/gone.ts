import { type ClusterFacts, memberIdIn } from "../../model/cluster";
import type { HostFacts } from "../../model/host";
import { addressesOf, shareAddress } from "../../model/addresses";
import type { KnownNode } from "../../model/outputs";
import { isRestored } from "../../model/restore";

export interface GoneSituation {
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
export function isGone(situation: GoneSituation): boolean {
    const { host, cluster } = situation;
    if (host === undefined) return false;
    // If a restore has installed a new controller on this host, the old node is gone. The next create takes over the
    // new controller.
    return isRestored(host, cluster.helper.clusterId) || (isBlank(host) && !isInCluster(situation, host));
}

function isBlank({ units, data }: HostFacts): boolean {
    const hasUnit = units.controller !== undefined || units.worker !== undefined;
    return !hasUnit && !data.pki && !data.etcdMember && !data.kubeletConf;
}

function isInCluster({ cluster, nodeName, peerAddress, state }: GoneSituation, host: HostFacts): boolean {
    const addresses = [...addressesOf(host), peerAddress];
    const isMember = cluster.members.some(
        ({ id, peerHosts }) => id === memberIdIn(state.memberId) || shareAddress(peerHosts, addresses),
    );
    const hasObject = cluster.etcdMembers.some(
        ({ memberId, peerAddress: address }) =>
            (memberId !== undefined && memberId === memberIdIn(state.memberId)) ||
            (address !== undefined && shareAddress([address], addresses)),
    );
    const hasNode = cluster.nodes.some(({ name, addresses: own }) => name === nodeName || shareAddress(own, addresses));
    const hasControlNode = cluster.controlNodes.some(({ addresses: own }) => shareAddress(own, addresses));
    return isMember || hasObject || hasNode || hasControlNode;
}
