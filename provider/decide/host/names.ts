import { formatList } from "../../basics/text";
import type { HostFacts } from "../../model/host";
import { hostnameOverride, nodeIps } from "../../model/machine/flags";
import type { NodeInputs } from "../../model/inputs";
import { normalizeAddress, intersectAddresses } from "../../model/addresses";

export { OWNER_ANNOTATION, POOL_ANNOTATION, TOKEN_ANNOTATION } from "../../model/membership/node-identity";

/** API server a worker's kubelet uses (safety.md 20), e.g. `https://10.0.0.1:6443`. */
export const API_SERVER_ANNOTATION = "pulumi-mke/api-server";

/** The operation that cordoned the Node. A cordon without this annotation was not set by pulumi-mke. */
export const CORDON_ANNOTATION = "pulumi-mke/cordoned";
/** The `key:Effect` of the `drain.evictTaint` that pulumi-mke has set and must remove. */
export const EVICT_TAINT_ANNOTATION = "pulumi-mke/evict-taint";
/** Kubernetes takes a Node with this label out of the load balancers of Services. */
export const BALANCER_EXCLUSION_LABEL = "node.kubernetes.io/exclude-from-external-load-balancers";
/** Present if pulumi-mke has set `BALANCER_EXCLUSION_LABEL` for a drain, and must remove it. */
export const BALANCER_EXCLUSION_ANNOTATION = "pulumi-mke/excluded-from-balancers";
/** The comma-separated keys of the labels that pulumi-mke has set. It removes only these. */
export const LABELS_ANNOTATION = "pulumi-mke/labels";
/** A JSON object of the values that the Node had before the program declared those labels. */
export const FORMER_LABELS_ANNOTATION = "pulumi-mke/former-labels";
/** The same two records for the input `annotations`. */
export const ANNOTATIONS_ANNOTATION = "pulumi-mke/annotations";
export const FORMER_ANNOTATIONS_ANNOTATION = "pulumi-mke/former-annotations";

/** The comma-separated `key:Effect` of the taints that pulumi-mke has set. It removes only these. */
export const TAINTS_ANNOTATION = "pulumi-mke/taints";

/**
 * Name of the Node: the `nodeName` input, else `--hostname-override` among the install flags, else the host's name;
 * lower case, as k0s registers it (observed.md 8).
 */
export function nodeNameOf(
    host: Pick<HostFacts, "hostName">,
    inputs: Pick<NodeInputs, "nodeName" | "installFlags">,
): string {
    const name = inputs.nodeName ?? hostnameOverride(inputs.installFlags) ?? host.hostName;
    return name.trim().toLowerCase();
}

/**
 * Sets `nodeName` to the node's existing name if the inputs specify none. A node keeps its name when the program drops
 * `nodeName`, so a resumed join or a rebuild must still install it under that name.
 */
export function withExistingNodeName(
    inputs: NodeInputs,
    host: Pick<HostFacts, "hostName">,
    nodeName: string,
): NodeInputs {
    const isSpecified = (inputs.nodeName ?? hostnameOverride(inputs.installFlags)) !== undefined;
    return isSpecified || nodeNameOf(host, inputs) === nodeName ? inputs : { ...inputs, nodeName };
}

/** k0s names EtcdMember and ControlNode after the host, whatever the Node is called (observed.md 3). */
export function controllerObjectName(host: Pick<HostFacts, "hostName">): string {
    return host.hostName.trim().toLowerCase();
}

/**
 * The Pulumi resource ID. It depends only on the cluster and the node's name, so that the node of an interrupted create
 * is found again.
 */
export function resourceId(clusterId: string, nodeName: string): string {
    return `${clusterId}/${nodeName}`;
}

export type PeerAddressResult =
    { readonly ok: true; readonly address: string } | { readonly ok: false; readonly reason: string };

/**
 * Selects the etcd peer and kubelet address of a machine that has no etcd member (otherwise see `findEtcdPeerAddress`).
 * The first match wins:
 *
 * 1. `privateAddress` or `--node-ip`.
 * 2. `host`, if the machine has that address.
 * 3. One of `knownAddresses`, which come from the state, an etcd member or the machine's Node. This rule is needed
 *    because a running k0s adds bridge addresses, which would make rule 4 ambiguous.
 * 4. The machine's only address, preferring IPv4.
 *
 * For a controller, rules 2 and 4 prefer the address families of `clusterAddresses`, which may also be CIDRs.
 *
 * If several addresses remain, a worker takes the first, because its address is used only to recognise the worker. A
 * controller is refused, because a wrong guess would become its permanent peer address in etcd.
 */
export function selectPeerAddress(
    host: Pick<HostFacts, "address" | "addresses">,
    inputs: Pick<NodeInputs, "privateAddress" | "role"> & Partial<Pick<NodeInputs, "installFlags">>,
    clusterAddresses: readonly string[],
    knownAddresses: readonly string[] = [],
): PeerAddressResult {
    const hostAddresses = host.addresses.map(normalizeAddress);
    const [primaryNodeIp, ...otherNodeIps] = nodeIps(inputs).map(normalizeAddress);
    if (primaryNodeIp !== undefined) {
        const missing = [primaryNodeIp, ...otherNodeIps].find((address) => !hostAddresses.includes(address));
        if (missing === undefined) return { ok: true, address: primaryNodeIp };
        const input = inputs.privateAddress === undefined ? "--node-ip" : "privateAddress";
        return {
            ok: false,
            reason: `${input} ${missing} is not an address of the machine, which has ${formatList(hostAddresses) || "none"}`,
        };
    }
    const ofFamily = hostAddresses.filter((address) => clusterAddresses.some((other) => isSameFamily(address, other)));
    const eligible = inputs.role !== "worker" && usableAddresses(ofFamily).length > 0 ? ofFamily : hostAddresses;
    if (eligible.includes(normalizeAddress(host.address))) return { ok: true, address: normalizeAddress(host.address) };
    const [knownAddress] = intersectAddresses(hostAddresses, knownAddresses);
    if (knownAddress !== undefined) return { ok: true, address: knownAddress };
    const candidates = usableAddresses(eligible);
    const [first] = candidates;
    if (first === undefined) return { ok: false, reason: "the machine has no address but loopback" };
    if (candidates.length === 1 || inputs.role === "worker") return { ok: true, address: first };
    const family = hostAddresses.includes(normalizeAddress(host.address)) ? " of the cluster's address family" : "";
    return {
        ok: false,
        reason:
            `${host.address} is not one of the machine's addresses${family} (${formatList(candidates)}): set privateAddress ` +
            "to the one to use",
    };
}

/** Accepts IP addresses and CIDRs. */
export function isSameFamily(address: string, other: string): boolean {
    return address.includes(":") === other.includes(":");
}

function usableAddresses(addresses: readonly string[]): string[] {
    const usable = addresses.filter((address) => !address.startsWith("fe80:") && !address.startsWith("169.254."));
    const ipv4 = usable.filter((address) => !address.includes(":"));
    return ipv4.length > 0 ? ipv4 : usable;
}
