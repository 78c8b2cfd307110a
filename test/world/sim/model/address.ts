/** Formats, parses and normalizes IPv4 and IPv6 addresses. */
import { isIP } from "node:net";

/** Joins host and port like Go's `net.JoinHostPort`: `10.77.0.11:2380`, `[fd00::11]:2380`. */
function hostPort(host: string, port: number): string {
    return `${host.includes(":") ? `[${host}]` : host}:${port}`;
}

export function httpsUrl(host: string, port: number): string {
    return `https://${hostPort(host, port)}`;
}

/** Returns the host and port of a URL. An IPv6 host is returned without brackets. */
export function serverOf(url: string): { readonly host: string; readonly port: number } {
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
