/** Formats, parses and normalizes IPv4 and IPv6 addresses, and names the ports of a k0s node. */
import { isIP } from "node:net";

/** k0s.yaml can override `api` (the Kubernetes API) and `join` (k0s's API for joining controllers). */
export const PORTS = {
    ssh: 22,
    etcdClient: 2379,
    etcdPeer: 2380,
    api: 6443,
    konnectivity: 8132,
    join: 9443,
    kubelet: 10250,
};

export interface Endpoint {
    readonly host: string;
    readonly port: number;
}

/** Returns a URL such as `https://10.77.0.11:2380` or `https://[fd00::11]:2380`. */
export function httpsUrl({ host, port }: Endpoint): string {
    return host.includes(":") ? `https://[${host}]:${port}` : `https://${host}:${port}`;
}

/** Parses a URL. An IPv6 host is returned without brackets, and a missing port as 0. */
export function endpointOf(url: string): Endpoint {
    const { hostname, port } = new URL(url);
    return { host: withoutBrackets(hostname), port: Number(port) };
}

/** Returns the canonical form of an address (RFC 5952), so that every notation reaches the same machine. */
export function canonicalAddress(address: string): string {
    return isIP(address) === 6 ? withoutBrackets(new URL(`http://[${address}]`).hostname) : address;
}

function withoutBrackets(hostname: string): string {
    return hostname.replace(/^\[|\]$/g, "");
}
