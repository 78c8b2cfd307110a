import { haveCommonAddress, intersectAddresses } from "../../model/addresses";
import type { ClusterFacts } from "../../model/cluster";
import type { HostFacts } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import { findNodeByName } from "../../model/node-lookup";
import type { KnownNode } from "../../model/outputs";
import { isOtherMachine } from "../state/identity";
import { findEtcdPeerAddress } from "../state/host-member";
import { selectPeerAddress } from "./names";

/**
 * Selects the etcd peer or kubelet address of a node that may already exist. Prefers addresses from the state or the
 * cluster, because a host that runs k0s also has bridge addresses.
 */
export function addressOfExistingNode(
    host: HostFacts,
    inputs: NodeInputs,
    state: KnownNode,
    cluster: ClusterFacts,
): ReturnType<typeof selectPeerAddress> {
    // If the machine was replaced, the cluster still knows the node by its stored address.
    if (state.peerAddress !== undefined && isOtherMachine(host, state)) return { ok: true, address: state.peerAddress };
    const storedAddresses = state.peerAddress === undefined ? [] : [state.peerAddress];
    const nodeAddresses = findNodeByName(cluster.nodes, state.nodeName)?.addresses ?? [];
    const knownAddresses = [
        ...storedAddresses,
        ...cluster.members.flatMap(({ peerHosts }) => peerHosts),
        ...nodeAddresses,
    ];
    // A worker's address is the one that its kubelet reports, whatever was assumed before its Node existed.
    if (inputs.role === "worker")
        return selectPeerAddress(
            host,
            inputs,
            haveCommonAddress(nodeAddresses, host.addresses) ? nodeAddresses : knownAddresses,
        );
    // The program may reach a controller at another address than its peer address.
    const [address = host.address] = intersectAddresses(storedAddresses, host.addresses);
    const selection = selectPeerAddress({ ...host, address }, inputs, knownAddresses);
    return selection.ok
        ? { ...selection, address: findEtcdPeerAddress(host, cluster) ?? selection.address }
        : selection;
}
