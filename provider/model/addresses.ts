import type { ClusterFacts, Member } from "./cluster";

/** The address at which a host was reached, and the addresses of its interfaces. */
interface Addressed {
    readonly address: string;
    readonly addresses: readonly string[];
}

/** A DNS name that k0s accepts in a certificate. Underscores are allowed. */
export const DNS_NAME = /^\w[\w-]{0,62}(\.\w[\w-]{0,62})*$/;

/** fe80::/10 */
const IPV6_LINK_LOCAL = /^fe[89ab][0-9a-f]:/;

/** The canonical form for comparisons: lower case, IPv6 compressed without brackets or zone, and no trailing dot. */
export function normalAddress(address: string): string {
    const bare = address
        .trim()
        .toLowerCase()
        .replace(/^\[|\]$/g, "")
        .replace(/%.*$|\.$/, "");
    if (!bare.includes(":")) return bare;
    try {
        return new URL(`http://[${bare}]`).hostname.replace(/^\[|\]$/g, "");
    } catch {
        return bare;
    }
}

/** Brackets an IPv6 address for use in a URL or before a colon: `10.0.0.1`, `[fd00::1]`. */
export function urlHost(host: string): string {
    return host.includes(":") ? `[${host}]` : host;
}

/** For example `10.0.0.1:6443` or `[fd00::1]:6443`. */
export function withPort({ host, port }: { readonly host: string; readonly port: number }): string {
    return `${urlHost(host)}:${port}`;
}

/** The addresses that occur in both lists. */
export function sharedAddresses(some: readonly string[], others: readonly string[]): string[] {
    const known = new Set(others.map(normalAddress));
    return some.map(normalAddress).filter((address) => known.has(address));
}

export function shareAddress(some: readonly string[], others: readonly string[]): boolean {
    return sharedAddresses(some, others).length > 0;
}

/**
 * The addresses of a host's interfaces, and the address it was reached at. IPv6 link-local addresses are omitted
 * because they are not unique: Calico assigns fe80::ecee:eeff:feee:eeee on every machine.
 */
export function addressesOf(host: Addressed): string[] {
    return [...new Set([...withoutLinkLocal(host.addresses), normalAddress(host.address)])];
}

/**
 * Whether two probes that report the same machine ID reached the same machine, rather than two clones. One common
 * address is not enough, because bridges such as docker0 have the same address everywhere. Equal lists are not
 * required, because a machine may gain addresses between probes. Clones each have an address that the other lacks.
 */
export function isSameMachine(one: Addressed, other: Addressed): boolean {
    return isCoveredBy(one, other) || isCoveredBy(other, one);
}

function isCoveredBy({ address, addresses }: Addressed, other: Addressed): boolean {
    const known = addressesOf(other);
    const own = withoutLinkLocal(addresses);
    return known.includes(normalAddress(address)) || (own.length > 0 && own.every((one) => known.includes(one)));
}

function withoutLinkLocal(addresses: readonly string[]): string[] {
    return addresses.map(normalAddress).filter((address) => !IPV6_LINK_LOCAL.test(address));
}

/** The etcd member whose peers reach it at that address. */
export function memberAt(members: readonly Member[], address: string): Member | undefined {
    return members.find(({ peerHosts }) => shareAddress(peerHosts, [address]));
}

/**
 * The addresses at which the API servers of the members in `among` may listen. ControlNodes are included because each
 * reports its controller's `spec.api.address`.
 */
export function controllerAddresses({ members, controlNodes, nodes, helper }: ClusterFacts, among = members): string[] {
    return among.flatMap(({ id, name, peerHosts }) => [
        ...peerHosts,
        ...(id === helper.memberId ? helper.addresses : []),
        ...[...controlNodes, ...nodes]
            .filter((object) => object.name === name || shareAddress(object.addresses, peerHosts))
            .flatMap(({ addresses }) => addresses),
    ]);
}

/**
 * Records which controllers responded when the host `source` connected to `address`, one of the IP addresses of
 * `spec.api.externalAddress`.
 */
export interface AddressSample {
    readonly source: string;
    readonly address: string;
    /** For each completed TLS handshake, the ID of the member whose certificate was served. */
    readonly responses: readonly (bigint | "unknown")[];
}
