import { shareAddress, sharedAddresses } from "../../model/addresses";
import type { ClusterFacts } from "../../model/cluster";
import type { HostFacts } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import { nodeNamed } from "../../model/named";
import type { KnownNode } from "../../model/outputs";
import { isOtherMachine } from "../state/identity";
import { addressInEtcd } from "../state/member-on";
import { peerAddressOf } from "./names";

/**
 * Selects the etcd peer or kubelet address of a node that may already exist. Prefers addresses from the state or the
 * cluster, because a host that runs k0s also has bridge addresses.
 */
export function addressOfExistingNode(
    host: HostFacts,
    inputs: NodeInputs,
    state: KnownNode,
    cluster: ClusterFacts,
): ReturnType<typeof peerAddressOf> {
    if (state.peerAddress !== undefined && isOtherMachine(host, state)) return { ok: true, address: state.peerAddress };
    const stored = state.peerAddress === undefined ? [] : [state.peerAddress];
    const ofNode = nodeNamed(cluster.nodes, state.nodeName)?.addresses ?? [];
    const known = [...stored, ...cluster.members.flatMap(({ peerHosts }) => peerHosts), ...ofNode];
    // A worker's address is the one that its kubelet reports, whatever was assumed before its Node existed.
    if (inputs.role === "worker")
        return peerAddressOf(host, inputs, shareAddress(ofNode, host.addresses) ? ofNode : known);
    // The program may reach a controller at another address than its peer address.
    const [address = host.address] = sharedAddresses(stored, host.addresses);
    const wanted = peerAddressOf({ ...host, address }, inputs, known);
    return wanted.ok ? { ...wanted, address: addressInEtcd(host, cluster) ?? wanted.address } : wanted;
}
