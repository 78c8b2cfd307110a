/**
 * Switches a process between real protocols ("wire") and in-memory calls ("memory").
 *
 * SSH, TLS, HTTP and gRPC take most of a test's CPU time. The in-memory transport replaces only those libraries: the
 * provider's adapters and the simulated servers stay the same, and keys and certificates are still checked. SSH agents
 * and passwords require the wire transport.
 */
import http from "node:http";
import net from "node:net";
import tls from "node:tls";
import { ConnectionPool } from "etcd3/lib/connection-pool";
import ssh2 from "ssh2";
import { Bastion } from "../bastion";
import { POOL_METHODS } from "./etcd";
import { startRequest } from "./http";
import { MemoryClient } from "./ssh";
import { connectTls, createContext } from "./tls";

export type Transport = "wire" | "memory";

const realConnect = net.connect;

const REPLACEMENTS = [
    replacement(net, { connect: connectToBastion }),
    replacement(ssh2, { Client: MemoryClient }),
    replacement(tls, { connect: connectTls, createSecureContext: createContext }),
    replacement(http, { request: startRequest }),
    replacement(ConnectionPool.prototype, POOL_METHODS),
];

let selectedTransport: Transport = "wire";

export function currentTransport(): Transport {
    return selectedTransport;
}

/**
 * Selects the transport; no connection may be open. The default is "wire". If the environment variable `TEST_TRANSPORT`
 * is `wire`, the call does nothing.
 */
export function useTransport(transport: Transport): void {
    if (process.env["TEST_TRANSPORT"] === "wire") return;
    selectedTransport = transport;
    for (const { target, members } of REPLACEMENTS) Object.assign(target, members[transport]);
}

/** Pairs the in-memory members of a module or prototype with the original members that they replace. */
function replacement<T extends object>(target: T, memory: Partial<Record<keyof T, unknown>>) {
    const wire = Object.fromEntries(Object.keys(memory).map((key) => [key, target[key as keyof T]]));
    return { target, members: { memory, wire } };
}

function connectToBastion(options: net.TcpNetConnectOpts, ...rest: []): object {
    const bastion = options.host === "127.0.0.1" ? Bastion.byPort.get(options.port) : undefined;
    return bastion?.connectInMemory() ?? realConnect(options, ...rest);
}
