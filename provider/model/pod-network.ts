import { isIP, isIPv6 } from "node:net";

/** k0s's kube-router pod creates this file once. kube-router adds the Node's pod CIDRs at each start, and never removes one. */
export const ROUTER_CONFIG = "/etc/cni/net.d/10-kuberouter.conflist";
export const ROUTER_BRIDGE = "kube-bridge";

/** What kube-router has left on a host. It outlives the Node object, whose successor gets other pod CIDRs. */
export interface PodNetwork {
    /** The CIDRs in `ROUTER_CONFIG`, from which pods get their addresses. */
    readonly ranges: readonly string[];
    /** The global addresses of `ROUTER_BRIDGE`, with their prefix lengths. */
    readonly gateways: readonly string[];
}

export function isCidr(text: string): boolean {
    const [, address = "", length] = /^(.*)\/(\d{1,3})$/.exec(text) ?? [];
    return isIP(address) !== 0 && Number(length) <= (isIPv6(address) ? 128 : 32);
}
