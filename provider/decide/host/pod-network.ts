/**
 * Detects kube-router state on a host that no longer matches the pod CIDRs of the host's Node.
 *
 * For example, Node w1 has 10.244.1.0/24, is deleted, and registers again with 10.244.5.0/24. The host keeps its old
 * network state, so its pods still get addresses in 10.244.1.0/24. `PodNetwork` describes that state:
 * - `ranges`: the CIDRs in the CNI configuration, from which pods get their addresses.
 * - `gateways`: the addresses of the pod bridge.
 * - `routes`: the CIDRs that the host routes to other nodes.
 */
import type { NodeObject } from "../../model/cluster";
import { containsCidr, isCidr, type PodNetwork } from "../../model/checks/pod-network";

type NodeWithCidrs = Pick<NodeObject, "name" | "annotations" | "podCidrs">;

/** kube-router prefers this annotation to the Node's spec. */
const POD_CIDRS_ANNOTATION = "kube-router.io/pod-cidrs";

export function assignedCidrs({ annotations, podCidrs = [] }: NodeWithCidrs): readonly string[] {
    return (annotations[POD_CIDRS_ANNOTATION]?.split(",") ?? podCidrs).filter(isCidr);
}

/**
 * Returns the ranges and gateways that match none of the Node's pod CIDRs, or undefined if they need no repair. An IP
 * family for which the Node has no CIDR is ignored.
 */
export function findStaleNetwork(
    network: PodNetwork | undefined,
    node: NodeWithCidrs | undefined,
): PodNetwork | undefined {
    if (network === undefined || node === undefined) return undefined;
    const assigned = assignedCidrs(node);
    const isStale = (cidr: string): boolean =>
        assigned.some((nodeCidr) => familyOf(nodeCidr) === familyOf(cidr)) &&
        !assigned.some((nodeCidr) => isSameNetwork(nodeCidr, cidr));
    const ranges = network.ranges.filter(isStale);
    const gateways = network.gateways.filter(isStale);
    // A stale gateway address is harmless if the bridge also has the correct one.
    const lacksGateway = gateways.some((stale) =>
        network.gateways.every((gateway) => familyOf(gateway) !== familyOf(stale) || isStale(gateway)),
    );
    return ranges.length > 0 || lacksGateway ? { ranges, gateways } : undefined;
}

/** Whether the network disagrees with the Node, or may do so once the Node has registered and has its CIDRs. */
export function mayHaveStaleNetwork(network: PodNetwork | undefined, node: NodeWithCidrs | undefined): boolean {
    if (network === undefined || network.ranges.length + network.gateways.length === 0) return false;
    return node === undefined || assignedCidrs(node).length === 0 || podNetworkDrift(network, node).length > 0;
}

export function podNetworkDrift(network: PodNetwork | undefined, node: NodeWithCidrs | undefined): string[] {
    const stale = findStaleNetwork(network, node);
    if (node === undefined) return [];
    const routes = staleRoutes(network, node).map(
        (cidr) => `the host routes the pod CIDR ${cidr} of its own Node ${node.name} to another node`,
    );
    return [...(stale === undefined ? [] : [describeStaleNetwork(stale, node)]), ...routes];
}

/**
 * The host's routes that still send this Node's pod CIDR to the node that had it before, such as a controller that was
 * lost before a restore. They take precedence over the route to the local pod bridge.
 */
export function staleRoutes(network: PodNetwork | undefined, node: NodeWithCidrs): string[] {
    return (network?.routes ?? []).filter((cidr) =>
        assignedCidrs(node).some((nodeCidr) => isSameNetwork(nodeCidr, cidr)),
    );
}

export function describeStaleNetwork({ ranges, gateways }: PodNetwork, node: NodeWithCidrs): string {
    const usedCidrs = (ranges.length > 0 ? ranges : gateways).join(", ");
    return `the host's pod network uses ${usedCidrs}, but the pod CIDR of Node ${node.name} is ${assignedCidrs(node).join(", ")}`;
}

/** The Node's CIDRs that are not among `ranges`. */
export function missingCidrs(ranges: readonly string[], node: NodeWithCidrs): string[] {
    return assignedCidrs(node).filter((nodeCidr) => !ranges.some((range) => isSameNetwork(nodeCidr, range)));
}

function familyOf(cidr: string): "ipv4" | "ipv6" {
    return cidr.includes(":") ? "ipv6" : "ipv4";
}

function isSameNetwork(cidr: string, otherCidr: string): boolean {
    if (cidr === otherCidr) return isCidr(cidr);
    return containsCidr(cidr, otherCidr) && containsCidr(otherCidr, cidr);
}
