import { BlockList, isIP, isIPv6 } from "node:net";

/**
 * k0s's kube-router pod creates this file once. kube-router adds the Node's pod CIDRs at each start, and never removes
 * one.
 */
export const KUBE_ROUTER_CONFIG_PATH = "/etc/cni/net.d/10-kuberouter.conflist";
export const KUBE_ROUTER_BRIDGE = "kube-bridge";

/**
 * kube-router's network state on a host. It outlives the Node object, and so becomes stale if the Node is registered
 * again with other pod CIDRs.
 */
export interface PodNetwork {
    /** The CIDRs in `KUBE_ROUTER_CONFIG_PATH`, from which pods get their addresses. */
    readonly ranges: readonly string[];
    /** The global addresses of `KUBE_ROUTER_BRIDGE`, with their prefix lengths. */
    readonly gateways: readonly string[];
    /** The CIDRs that kube-router routes to other nodes. Absent if there are none. */
    readonly routes?: readonly string[];
}

export function isCidr(text: string): boolean {
    const [, address = "", length] = /^(.*)\/(\d{1,3})$/.exec(text) ?? [];
    return isIP(address) !== 0 && Number(length) <= (isIPv6(address) ? 128 : 32);
}

/** False if either is malformed. */
export function containsCidr(outer: string, inner: string): boolean {
    const [network = "", length] = outer.split("/");
    const [address = "", innerLength] = inner.split("/");
    if (!isCidr(outer) || !isCidr(inner) || isIP(network) !== isIP(address)) return false;
    const family = isIPv6(network) ? "ipv6" : "ipv4";
    const subnet = new BlockList();
    subnet.addSubnet(network, Number(length), family);
    return Number(length) <= Number(innerLength) && subnet.check(address, family);
}

/** The first address of a pod CIDR, which the bridge gets: 10.244.2.1 for 10.244.2.0/24. */
export function gatewayOf(cidr: string): string {
    const radix = cidr.includes(":") ? 16 : 10;
    return cidr.replace(/([\da-f]*)\/\d+$/i, (_, lastGroup: string) =>
        (Number.parseInt(`0${lastGroup}`, radix) + 1).toString(radix),
    );
}
