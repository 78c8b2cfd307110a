import { isIP } from "node:net";
import { objectOrEmpty, asNonEmptyString, objectAt } from "../../model/raw-object";
import { PORTS } from "./paths";
import type { HostPort } from "../../model/addresses";

export type { HostPort };

/**
 * The server address that k0s puts in a worker's join token. This is the external address, which may include a port
 * (k0s 1.36.3, APIServerHostPort), or else the address of the controller that issues the token (the helper).
 */
export function apiServerOf(config: unknown, helperAddress: string): HostPort {
    const { external, address, port } = readApiSettings(config);
    return splitHostPort(external ?? address ?? helperAddress, port);
}

/**
 * The server in a controller's join token. A port in the external address overrides the join port (k0s 1.36.3,
 * getExternalURIForPort).
 */
export function joinServerOf(config: unknown, helperAddress: string): HostPort {
    const { external, address, joinPort } = readApiSettings(config);
    return splitHostPort(external ?? address ?? helperAddress, joinPort);
}

/** The external address without its port, or undefined if the cluster has none. */
export function externalHostOf(config: unknown): string | undefined {
    return externalServerOf(config)?.host;
}

/** `spec.api.externalAddress` with the API's port; undefined if the cluster has none. */
export function externalServerOf(config: unknown): HostPort | undefined {
    const { external, port } = readApiSettings(config);
    return external === undefined ? undefined : splitHostPort(external, port);
}

export function apiPortOf(config: unknown): number {
    return readApiSettings(config).port;
}

/** Where a joining controller asks for certificates and its etcd membership. */
export function joinPortOf(config: unknown): number {
    return readApiSettings(config).joinPort;
}

/**
 * How workers reach the API: through an external address, through a node-local load balancer, or directly
 * ("controllers"). Only direct access makes a worker depend on a single controller (safety.md 20).
 */
export function apiAccessOf(config: unknown): "external" | "node-local" | "controllers" {
    if (readApiSettings(config).external !== undefined) return "external";
    const { nodeLocalLoadBalancing } = objectAt(config, "spec", "network");
    return objectOrEmpty(nodeLocalLoadBalancing)["enabled"] === true ? "node-local" : "controllers";
}

interface ApiSettings {
    readonly external: string | undefined;
    readonly address: string | undefined;
    readonly port: number;
    readonly joinPort: number;
}

/**
 * Reads `spec.api` of a k0s node configuration (observed.md 8). It is unvalidated, so a value of the wrong type counts
 * as absent.
 */
function readApiSettings(config: unknown): ApiSettings {
    const { externalAddress, address, port, k0sApiPort } = objectAt(config, "spec", "api");
    return {
        external: asNonEmptyString(externalAddress),
        address: asNonEmptyString(address),
        port: typeof port === "number" ? port : PORTS.api,
        joinPort: typeof k0sApiPort === "number" ? k0sApiPort : PORTS.join,
    };
}

/** Accepts the forms `name`, `name:8443`, `10.0.0.1:8443`, `[fd00::1]:8443` and `fd00::1`. */
export function splitHostPort(text: string, defaultPort: number): HostPort {
    if (isIP(text) !== 0) return { host: text, port: defaultPort };
    const { host = text, port } = /^\[?(?<host>[^\]]*?)\]?(?::(?<port>\d+))?$/.exec(text)?.groups ?? {};
    return { host, port: port === undefined ? defaultPort : Number(port) };
}
