/** Compares a host's pod network with the pod CIDRs of its Node. */
import { BlockList } from "node:net";
import type { NodeObject } from "../../model/cluster";
import { isCidr, type PodNetwork } from "../../model/pod-network";

type Subject = Pick<NodeObject, "name" | "annotations" | "podCidrs">;

/** kube-router prefers this annotation to the Node's spec. */
const OVERRIDE = "kube-router.io/pod-cidrs";

export function assignedCidrs({ annotations, podCidrs = [] }: Subject): readonly string[] {
    return (annotations[OVERRIDE]?.split(",") ?? podCidrs).filter(isCidr);
}

/**
 * The parts of the host's network that still use the pod CIDR of an earlier Node, or undefined. IP families that the
 * Node lacks are ignored.
 */
export function staleNetwork(network: PodNetwork | undefined, node: Subject | undefined): PodNetwork | undefined {
    if (network === undefined || node === undefined) return undefined;
    const assigned = assignedCidrs(node);
    const isStale = (cidr: string): boolean =>
        assigned.some((own) => familyOf(own) === familyOf(cidr)) && !assigned.some((own) => isSameNetwork(own, cidr));
    const ranges = network.ranges.filter(isStale);
    const gateways = network.gateways.filter(isStale);
    // A stale gateway address is harmless if the bridge also has the correct one.
    const lacksGateway = gateways.some((stale) =>
        network.gateways.every((one) => familyOf(one) !== familyOf(stale) || isStale(one)),
    );
    return ranges.length > 0 || lacksGateway ? { ranges, gateways } : undefined;
}

/** Whether the network disagrees with the Node, or may do so once the Node has registered and has its CIDRs. */
export function mayHaveStaleNetwork(network: PodNetwork | undefined, node: Subject | undefined): boolean {
    if (network === undefined || network.ranges.length + network.gateways.length === 0) return false;
    return node === undefined || assignedCidrs(node).length === 0 || podNetworkDrift(network, node).length > 0;
}

export function podNetworkDrift(network: PodNetwork | undefined, node: Subject | undefined): string[] {
    const stale = staleNetwork(network, node);
    if (node === undefined) return [];
    const routes = staleRoutes(network, node).map(
        (cidr) => `the host routes the pod CIDR ${cidr} of its own Node ${node.name} to another node`,
    );
    return [...(stale === undefined ? [] : [describeStale(stale, node)]), ...routes];
}

/**
 * The host's routes that still send this Node's pod CIDR to the node that had it before, such as a controller that was
 * lost before a restore. They take precedence over the route to the local pod bridge.
 */
export function staleRoutes(network: PodNetwork | undefined, node: Subject): string[] {
    return (network?.routes ?? []).filter((cidr) => assignedCidrs(node).some((own) => isSameNetwork(own, cidr)));
}

export function describeStale({ ranges, gateways }: PodNetwork, node: Subject): string {
    const used = (ranges.length > 0 ? ranges : gateways).join(", ");
    return `the host's pod network uses ${used}, but the pod CIDR of Node ${node.name} is ${assignedCidrs(node).join(", ")}`;
}

/** The Node's CIDRs that are not among `ranges`. */
export function missingCidrs(ranges: readonly string[], node: Subject): string[] {
    return assignedCidrs(node).filter((own) => !ranges.some((range) => isSameNetwork(own, range)));
}

function familyOf(cidr: string): "ipv4" | "ipv6" {
    return cidr.includes(":") ? "ipv6" : "ipv4";
}

function isSameNetwork(one: string, other: string): boolean {
    const [network = "", length] = one.split("/");
    const [address = "", otherLength] = other.split("/");
    if (familyOf(one) !== familyOf(other) || length !== otherLength) return false;
    const list = new BlockList();
    list.addSubnet(network, Number(length), familyOf(one));
    return list.check(address, familyOf(other));
}
