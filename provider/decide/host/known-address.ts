import { haveCommonAddress, intersectAddresses, peerAddressesOf } from "../../model/addresses";
import type { ClusterFacts } from "../../model/cluster";
import type { HostFacts } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import { findNodeByName } from "../../model/membership/node-lookup";
import type { KnownNode } from "../../model/outputs";
import { isOtherMachine } from "../identity/identity";
import { findEtcdPeerAddress } from "../etcd/host-member";
import { selectPeerAddress } from "./names";

/**
 * Selects the address by which the cluster knows a node: a controller's etcd peer address, or a worker's kubelet
 * address. The host's own address list is ambiguous once k0s runs, because it then includes CNI bridge addresses. The
 * addresses in the Pulumi state, the etcd member list and the Node object resolve that ambiguity.
 *
 * The first of these that applies wins. From 2 on, the machine must have the address.
 * 1. The stored address, if the machine was replaced.
 * 2. For a controller: the peer address of its etcd member.
 * 3. The configured address (`privateAddress` or `--node-ip`).
 * 4. For a controller: the stored address.
 * 5. The SSH address (`host.address`), unless a controller has a better one of the cluster's address family.
 * 6. An address from the state, the etcd member list or the Node. A worker prefers its Node's addresses.
 * 7. The machine's only address, preferring IPv4. A worker with several takes the first.
 *
 * `selectPeerAddress` applies 3 to 7. It fails if the machine lacks the configured address, or if none of those rules
 * applies. That failure is returned even if 2 would apply.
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
    const peerAddresses = [...storedAddresses, ...peerAddressesOf(cluster.members)];
    const knownAddresses = [...peerAddresses, ...nodeAddresses];
    // For a worker, trust the Node's addresses over the stored address. The stored address may have been guessed before
    // the kubelet registered the Node.
    if (inputs.role === "worker") {
        const isNodeOnThisHost = haveCommonAddress(nodeAddresses, host.addresses);
        return selectPeerAddress(host, inputs, [], isNodeOnThisHost ? nodeAddresses : knownAddresses);
    }
    // A controller's SSH address may differ from its peer address. If the machine still has the stored peer address,
    // pass that address in place of the SSH address, so that it takes priority.
    const [address = host.address] = intersectAddresses(storedAddresses, host.addresses);
    const selection = selectPeerAddress({ ...host, address }, inputs, peerAddresses, knownAddresses);
    if (!selection.ok) return selection;
    // If the host's etcd member can be identified, the member's actual peer address overrides the selection.
    return { ...selection, address: findEtcdPeerAddress(host, cluster) ?? selection.address };
}
