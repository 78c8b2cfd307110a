import type { ClusterFacts, Member } from "./cluster";

/** The address at which a host was reached, and the addresses of its interfaces. */
interface HostAddresses {
    readonly address: string;
    readonly addresses: readonly string[];
}

/** A DNS name that k0s accepts in a certificate. Underscores are allowed. */
export const DNS_NAME = /^\w[\w-]{0,62}(\.\w[\w-]{0,62})*$/;

/** The common case, which is compared thousands of times per operation in a large cluster. */
const CANONICAL_IPV4 = /^[\d.]*\d$/;

/** fe80::/10 */
const IPV6_LINK_LOCAL = /^fe[89ab][0-9a-f]:/;

/** The canonical form for comparisons: lower case, IPv6 compressed without brackets or zone, and no trailing dot. */
export function normalizeAddress(address: string): string {
    if (CANONICAL_IPV4.test(address)) return address;
    const strippedAddress = address
        .trim()
        .toLowerCase()
        .replace(/^\[|\]$/g, "")
        .replace(/%.*$|\.$/, "");
    if (!strippedAddress.includes(":")) return strippedAddress;
    return URL.parse(`http://[${strippedAddress}]`)?.hostname.replace(/^\[|\]$/g, "") ?? strippedAddress;
}

/** Brackets an IPv6 address for use in a URL or before a colon: `10.0.0.1`, `[fd00::1]`. */
export function urlHost(host: string): string {
    return host.includes(":") ? `[${host}]` : host;
}

/** For example `10.0.0.1:6443` or `[fd00::1]:6443`. */
export function formatHostPort({ host, port }: HostPort): string {
    return `${urlHost(host)}:${port}`;
}

/** The addresses that occur in both lists. */
export function intersectAddresses(addresses: readonly string[], otherAddresses: readonly string[]): string[] {
    const otherSet = new Set(otherAddresses.map(normalizeAddress));
    return addresses.map(normalizeAddress).filter((address) => otherSet.has(address));
}

export function haveCommonAddress(addresses: readonly string[], otherAddresses: readonly string[]): boolean {
    return matchesAnyOf(otherAddresses)(addresses);
}

/** `haveCommonAddress` for comparing many lists with the same one, which is indexed only once. */
export function matchesAnyOf(knownAddresses: readonly string[]): (addresses: readonly string[]) => boolean {
    const known = new Set(knownAddresses.map(normalizeAddress));
    return (addresses) => addresses.some((address) => known.has(normalizeAddress(address)));
}

/**
 * The addresses of a host's interfaces, and the address it was reached at. IPv6 link-local addresses are omitted
 * because they are not unique: Calico assigns fe80::ecee:eeff:feee:eeee on every machine.
 */
export function addressesOf(host: HostAddresses): string[] {
    return [...new Set([...withoutLinkLocal(host.addresses), normalizeAddress(host.address)])];
}

/**
 * Whether two probes that report the same machine ID reached the same machine, rather than two clones. True if one
 * host's addresses include the address at which the other was reached, or all of the other's interface addresses. Any
 * shared address would not be enough, because bridges such as docker0 have the same address everywhere. Equal lists are
 * not required, because a machine may gain addresses between probes.
 */
export function isSameMachine(host: HostAddresses, other: HostAddresses): boolean {
    return hasAddressesWithin(host, other) || hasAddressesWithin(other, host);
}

function hasAddressesWithin({ address, addresses }: HostAddresses, other: HostAddresses): boolean {
    const otherAddresses = addressesOf(other);
    const interfaceAddresses = withoutLinkLocal(addresses);
    return (
        otherAddresses.includes(normalizeAddress(address)) ||
        (interfaceAddresses.length > 0 && interfaceAddresses.every((candidate) => otherAddresses.includes(candidate)))
    );
}

function withoutLinkLocal(addresses: readonly string[]): string[] {
    return addresses.map(normalizeAddress).filter((address) => !IPV6_LINK_LOCAL.test(address));
}

/** The etcd member whose peers reach it at that address. */
export function findMemberByAddress(members: readonly Member[], address: string): Member | undefined {
    return members.find(({ peerHosts }) => haveCommonAddress(peerHosts, [address]));
}

/**
 * The addresses at which the API servers of `selectedMembers` may listen. ControlNodes are included because each
 * reports its controller's `spec.api.address`. `helperController` is the controller that the facts were read from.
 */
export function controllerAddresses(
    { members, controlNodes, nodes, helperController }: ClusterFacts,
    selectedMembers = members,
): string[] {
    return selectedMembers.flatMap(({ id, name, peerHosts }) => [
        ...peerHosts,
        ...(id === helperController.memberId ? helperController.addresses : []),
        ...[...controlNodes, ...nodes]
            .filter((object) => object.name === name || haveCommonAddress(object.addresses, peerHosts))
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

export interface HostPort {
    readonly host: string;
    readonly port: number;
}

export function isSameServer({ host, port }: HostPort, other: HostPort | undefined): boolean {
    return port === other?.port && haveCommonAddress([host], [other.host]);
}

/** Parses the `server` of a kubeconfig, such as `https://[fd00::11]:6443`. Undefined if it is invalid. */
export function serverOfUrl(url = ""): HostPort | undefined {
    if (!URL.canParse(url)) return undefined;
    const { hostname, port } = new URL(url);
    return { host: normalizeAddress(hostname), port: Number(port || 443) };
}

export function isSameAddress(left: string, right: string): boolean {
    return normalizeAddress(left) === normalizeAddress(right);
}

/** The host of a URL, without IPv6 brackets or zone. Go allows a zone in URLs, but JavaScript does not. */
export function hostOfUrl(url: string): string | undefined {
    const urlWithoutZone = url.replace(/%[^\]]*(?=\])/, "");
    return URL.parse(urlWithoutZone)?.hostname.replace(/^\[|\]$/g, "");
}

/** A loopback server is the node-local load balancer. */
export function isLoopback(server: string): boolean {
    return server === "localhost" || server === "::1" || /^127\.\d+\.\d+\.\d+$/.test(server);
}

export function peerAddressesOf(members: readonly Pick<Member, "peerHosts">[]): string[] {
    return members.flatMap(({ peerHosts }) => peerHosts);
}
